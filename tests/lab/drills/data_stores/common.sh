# shellcheck shell=bash
# Helpers of the data drills, which run in the lab's network beside an S3 server with the bucket `backups`.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
export HACLUSTER_FILE=data.toml

on() { lab enter "$1" sh -ec "$2"; }
edit() { grep -q "$1" data.toml && sed -i "s|$1|$2|" data.toml; }

# write_inventory COUNT: writes an inventory with that many nodes, followed by standard input.
write_inventory() {
    sed "/^address = \"192.168.15.10$1\"/q; /^hardened/d; s/^\[cluster\]/&\nha = false/" cluster.toml >data.toml
    cat >>data.toml
}

bucket_table() {
    printf '%s\n' '[s3]' 'endpoint = "192.168.15.1:8333"' 'bucket = "backups"' "ca_certificate = '''" "$(<bucket/bucket-ca.crt)" "'''"
}

init_secrets() {
    hacluster secrets init
    printf lab-access-key | hacluster secrets set s3-access-key
    printf lab-secret-key | hacluster secrets set s3-secret-key
}

# refusal TEXT COMMAND...: requires the command to fail, and prints the quoted command of its output that has the text.
refusal() {
    local output hint
    if output=$("${@:2}" 2>&1); then echo "expected a refusal, got: $output" >&2 && return 1; fi
    # shellcheck disable=SC2016 # the backticks are those of the message
    hint=$(tr -s ' \n' ' ' <<<"$output" | grep -o '`hacluster [^`]*`' | tr -d '`' | grep -F -e "$1" | sed -n 1p) ||
        { echo "no command with '$1' in: $output" >&2 && return 1; }
    echo "$hint"
}

# follow TEXT COMMAND...: runs the command that a refusal prints, and answers its prompt.
follow() {
    local hint
    hint=$(refusal "$@")
    [[ $hint != 'hacluster data '* ]] || hint+=' --confirm cold'
    $hint
}
