# shellcheck shell=bash

# save_url NAME NODE...: reads a URL, and saves it as NAME.url. Its password goes into root's password file on the
# nodes instead, so that it appears in no command line.
save_url() {
    local url login node
    read -r url
    login=${url%@*}
    echo "${login%:*}@${url##*@}" >"$1.url"
    for node in "${@:2}"; do lab sh "$node" 'umask 077 && cat >/root/.pgpass' <<<"*:*:*:*:${login##*:}"; done
}
