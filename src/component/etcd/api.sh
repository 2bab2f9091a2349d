# shellcheck shell=sh
# Calls etcd's JSON gateway with curl. Passwords and tokens never appear in arguments: they are
# passed on stdin, or in a 0600 file under /run that is removed when the step ends. HAC_TMP is the
# batch's directory, which is removed with its unit if the step is killed.

# etcd_login CA IDENTITY PASSWORDS ENDPOINT...: finds a responding endpoint and, if authentication
# is enabled, logs in as root with the first password that etcd accepts. PASSWORDS holds one
# JSON-escaped password per line.
etcd_login() {
    etcd_break='
'
    etcd_ca=$1 etcd_identity=$2 etcd_password=$3$etcd_break
    shift 3
    umask 077
    etcd_header=$(mktemp "${HAC_TMP:-/run}/hacluster.XXXXXX")
    trap 'rm -f "$etcd_header" "$etcd_header.answer"' EXIT
    for etcd_url in "$@"; do
        etcd_call /v3/maintenance/status '{}' && break
        case $etcd_answer in *'user name is empty'*) break ;; esac
        etcd_url=
    done
    if [ -z "$etcd_url" ]; then
        echo "no etcd member is reachable at $*" >&2
        return 1
    fi
    etcd_call /v3/kv/range '{"key":"AA=="}' || true
    case $etcd_answer in
    *'user name is empty'*) ;;
    *) return 0 ;;
    esac
    etcd_authenticate "$etcd_password" && return 0
    # The first apply after `secrets recover` also defines etcd_reset_root.
    [ -n "${etcd_reset_key:-}" ] && etcd_reset_root && etcd_authenticate "$etcd_password" && return 0
    echo "etcd rejected the root password from the secrets file" >&2
    return 1
}

# etcd_authenticate PASSWORDS: stores root's token for the first password that etcd accepts.
etcd_authenticate() {
    etcd_untried=$1
    until [ -s "$etcd_header" ] || [ -z "$etcd_untried" ]; do
        printf '{"name":"root","password":"%s"}' "${etcd_untried%%"$etcd_break"*}" |
            etcd_curl /v3/auth/authenticate >"$etcd_header.answer" || return 1
        sed -n 's/.*"token": *"\([^"]*\)".*/Authorization: \1/p' "$etcd_header.answer" >"$etcd_header"
        rm -f "$etcd_header.answer"
        etcd_untried=${etcd_untried#*"$etcd_break"}
    done
    [ -s "$etcd_header" ]
}

# etcd_curl PATH <body: sends the request body on stdin to PATH of etcd's API.
etcd_curl() {
    curl -qsS -m 10 --cacert "$etcd_ca" --cert "$etcd_identity.crt" --key "$etcd_identity.key" \
        -H @"$etcd_header" -d @- "$etcd_url$1"
}

# etcd_call PATH BODY: stores the response in etcd_answer, and fails if it is an error. Errors start
# with "error" in the upstream gateway and with "code" in Debian's, or are plain text.
etcd_call() {
    etcd_answer=$(printf %s "$2" | etcd_curl "$1") || return 1
    case $etcd_answer in
    '{"error":'* | '{"code":'* | [!\{]*) return 1 ;;
    esac
}

# etcd_ensure PATH BODY: like etcd_call, but succeeds if the object already exists.
etcd_ensure() {
    etcd_call "$1" "$2" && return 0
    case $etcd_answer in
    *'already exists'*) return 0 ;;
    esac
    echo "etcd $1: $etcd_answer" >&2
    return 1
}

# etcd_enable_auth ROOT_PASSWORD USER PASSWORD PERMISSION: creates root and USER with their roles, and
# enables authentication. The passwords are JSON-escaped, and PERMISSION is a request body.
etcd_enable_auth() {
    etcd_ensure /v3/auth/user/add "{\"name\":\"root\",\"password\":\"$1\"}"
    etcd_ensure /v3/auth/role/add '{"name":"root"}'
    etcd_ensure /v3/auth/user/grant '{"user":"root","role":"root"}'
    etcd_ensure /v3/auth/role/add "{\"name\":\"$2\"}"
    etcd_ensure /v3/auth/role/grant "$4"
    etcd_ensure /v3/auth/user/add "{\"name\":\"$2\",\"password\":\"$3\"}"
    etcd_ensure /v3/auth/user/grant "{\"user\":\"$2\",\"role\":\"$2\"}"
    etcd_ensure /v3/auth/enable '{}'
}

# etcd_retry PATH BODY: retries for up to 60 s, because etcd rejects some requests until the cluster
# is stable.
etcd_retry() {
    etcd_until=$(($(date +%s) + 60))
    until etcd_call "$1" "$2"; do
        case $etcd_answer in
        *'member not found'*) [ "$1" = /v3/cluster/member/remove ] && return 0 ;;
        esac
        if [ "$(date +%s)" -ge "$etcd_until" ]; then
            echo "etcd $1: $etcd_answer" >&2
            return 1
        fi
        sleep 0.5
    done
}

# etcd_remove ID...: removes members, retrying for up to 60 s. A rejected removal may succeed once
# another member has been removed.
etcd_remove() {
    etcd_until=$(($(date +%s) + 60))
    while [ $# -gt 0 ]; do
        etcd_id=$1
        shift
        etcd_call /v3/cluster/member/remove "{\"ID\":\"$etcd_id\"}" && continue
        case $etcd_answer in
        *'member not found'*) continue ;;
        esac
        if [ "$(date +%s)" -ge "$etcd_until" ]; then
            echo "cannot remove etcd member $etcd_id: $etcd_answer" >&2
            return 1
        fi
        set -- "$@" "$etcd_id"
        sleep 0.5
    done
}

# etcd_leave NAME: removes the named member from the cluster.
etcd_leave() {
    etcd_call /v3/cluster/member/list '{}' || {
        echo "cannot list the etcd members: $etcd_answer" >&2
        return 1
    }
    etcd_id=$(printf %s "$etcd_answer" | sed 's/{"ID"/\
&/g' | sed -n 's/^{"ID": *"\([0-9]*\)", *"name": *"'"$1"'".*/\1/p')
    [ -z "$etcd_id" ] || etcd_remove "$etcd_id"
}

# etcd_to_leader ENDPOINT...: sends further requests to the leader's endpoint.
etcd_to_leader() {
    for etcd_url in "$@"; do
        etcd_call /v3/maintenance/status '{}' || continue
        etcd_ids=$(printf %s "$etcd_answer" | sed -n 's/.*"member_id":"\([0-9]*\)".*"leader":"\([0-9]*\)".*/\1 \2/p')
        [ -n "$etcd_ids" ] && [ "${etcd_ids% *}" = "${etcd_ids#* }" ] && return 0
    done
    return 1
}

# etcd_promote ID ENDPOINT...: promotes a learner, retrying for up to 60 s. The request must go to
# the leader, because other members forward it without credentials.
etcd_promote() {
    etcd_id=$1
    shift
    etcd_until=$(($(date +%s) + 60))
    until etcd_to_leader "$@" && etcd_call /v3/cluster/member/promote "{\"ID\":\"$etcd_id\"}"; do
        case $etcd_answer in
        *'in sync with leader'*) ;;
        *'can only promote a learner'*) return 0 ;;
        esac
        if [ "$(date +%s)" -ge "$etcd_until" ]; then
            echo "cannot promote etcd member $etcd_id: $etcd_answer" >&2
            return 1
        fi
        sleep 0.5
    done
}

# etcd_accepts USER PASSWORD: succeeds if the login works. Both arguments are JSON-escaped.
etcd_accepts() {
    printf '{"name":"%s","password":"%s"}' "$1" "$2" | etcd_curl /v3/auth/authenticate | grep -q '"token"'
}

# etcd_password USER PASSWORD SECONDS: sets the user's password unless it is already set. Waits
# SECONDS first, so that clients can load the new password while their tokens are still valid.
etcd_password() {
    etcd_accepts "$1" "$2" && return 0
    sleep "$3"
    etcd_call /v3/auth/user/changepw "{\"name\":\"$1\",\"password\":\"$2\"}" && etcd_accepts "$1" "$2" && return 0
    echo "cannot change the password of etcd user $1: $etcd_answer" >&2
    return 1
}
