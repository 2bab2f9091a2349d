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

# follow TEXT COMMAND...: runs the command that a refusal prints, and answers its prompt.
follow() {
    local hint
    hint=$(refusal "$@")
    [[ $hint != 'hacluster data '* ]] || hint+=' --confirm cold'
    $hint
}
