# shellcheck shell=bash
# The functions that the scenarios share. A scenario runs in the sandbox, with $HOME as its directory.
set -euo pipefail
trap 'echo "failed at ${BASH_SOURCE[0]}:$LINENO; the last output was:"; cat "$out"' ERR
out=$HOME/output

# Runs a command, stores its output, and fails unless its exit code is $1.
expect() {
    local expected=$1 code=0
    shift
    "$@" >"$out" 2>&1 </dev/null || code=$?
    [[ $code == "$expected" ]] || { echo "exit code $code instead of $expected: $*"; return 1; }
}

# Succeeds if the output of the last `expect` contains $1.
has() { grep -qF -- "$1" "$out"; }
lacks() { ! has "$1"; }

# Creates a one-node inventory that manages only /etc/example.conf. The arguments are the lines of [ssh].
create_project() {
    mkdir playbooks
    printf '%s\n' '[playbook]' 'name = "base"' 'title = "example"' 'on = "base"' '[[step]]' 'name = "example"' \
        'file = { path = "/etc/example.conf", content = "gateway = {{ network.gateway }}\n", mode = "0600" }' >playbooks/base.toml
    printf '%s\n' '[cluster]' 'name = "team"' 'ha = false' 'acknowledged_warnings = ["HAC-W490"]' \
        '[network]' 'subnet = "192.0.2.0/24"' 'gateway = "192.0.2.1"' \
        '[firewall]' 'enabled = false' '[etcd]' 'enabled = false' '[postgres]' 'enabled = false' \
        '[[node]]' 'name = "node1"' 'address = "192.0.2.11"' 'ssh_host = "127.0.0.1"' \
        '[ssh]' 'known_hosts = "known_hosts"' 'connect_timeout = "60s"' >cluster.toml
    local marker
    marker=$({ hacluster --json -f cluster.toml validate || :; } | jq -r '.help // empty' | grep -o 'based_on = [^ ]*')
    sed -i "1a $marker" playbooks/base.toml
    printf '%s\n' "$@" >>cluster.toml
}

trust_node() {
    expect 0 hacluster hosts trust node1 --fingerprint "$(ssh-keygen -lf /run/host_key.pub | cut -d' ' -f2)"
}
