# shellcheck shell=bash disable=SC2016
# Reaches node1 as `db1` with OpenSSH configurations of different kinds. node2 and node3 are jump hosts.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
export HOME=$PWD HACLUSTER_FILE=new/cluster.toml KEYS=$PWD/keys
unset SSH_AUTH_SOCK
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT
NODE=192.168.15.101
KEY="IdentityFile $KEYS/lab"
COUNT=0

on() { lab enter "$1" sh -ec "$2"; }

# configure LINE...: writes the settings of db1, before the defaults.
configure() {
    printf '%s\n' 'Host db1' "$@" 'Host gate' 'HostName 192.168.15.102' "$KEY" 'Host inner' 'HostName 192.168.15.103' "$KEY" \
        'Host *' "HostName $NODE" 'User root' "UserKnownHostsFile $HOME/.ssh/known_hosts" 'BatchMode yes' >.ssh/config
    : >.ssh/known_hosts
}

# reaches LINE...: `init` meets unknown host keys, and the other commands use those that it has trusted.
reaches() {
    echo "with: $*"
    configure "$@"
    rm -rf other && mkdir other
    hacluster --file other/cluster.toml init db1 --accept-new >init.log 2>&1 || { cat init.log && return 1; }
    grep -Eq "^address += \"$NODE\"" other/cluster.toml
    prints 0 node1 ssh -F .ssh/config -oRemoteCommand=none db1 hostname
    is_converged
    prints 0 42 hacluster psql -- -XAtc 'select 6 * 7'
    COUNT=$((COUNT + 1))
}

first_contact() {
    lab kill nas
    # sshd would block a client with this many failed logins and scans.
    for node in node1 node2 node3; do on $node 'echo PerSourcePenalties no >/etc/ssh/sshd_config.d/penalties.conf; systemctl restart ssh'; done
    mkdir -p .ssh new keys
    cp -p "$HACLUSTER_LAB_CACHE/id_ed25519" keys/lab
    prints 1 'ssh-add FILE' hacluster init $NODE --accept-new
    configure "$KEY" 'User nobody'
    prints 4 'pass --user' hacluster init db1 --accept-new
    on node1 'cp /root/.ssh/authorized_keys /root/keys
        sed -i "s/^/command=\"echo Log in as ops instead.; exit 142\" /" /root/.ssh/authorized_keys'
    prints 4 'Log in as ops instead.' hacluster init db1 --user root
    prints 4 'pass --user' hacluster init db1 --user root
    on node1 'cp /root/keys /root/.ssh/authorized_keys'
}

install_node() {
    on node1 'printf "Port 22\nPort 2222\nTrustedUserCAKeys /etc/ssh/users.pub\n" >/etc/ssh/sshd_config.d/drill.conf; systemctl restart ssh'
    configure "$KEY" 'Port 2222'
    hacluster init db1 --name cold --accept-new
    # The firewall keeps the port open. The other configurations use port 22.
    grep -Eq '^port += 2222' new/cluster.toml
    sed -i '/^port *= 2222/d' new/cluster.toml
    printf '\n[[firewall.allow]]\nport = 2222\nfrom = "192.168.15.0/24"\n' >>new/cluster.toml
    apply
}

setups() {
    reaches "$KEY" 'Port 2222' 'User ops'
    reaches "$KEY" 'RemoteCommand tmux new -A -s work' 'RequestTTY yes'
    reaches "$KEY" 'ProxyJump gate'
    reaches "$KEY" 'ProxyJump ops@gate:22,ssh://inner'
    reaches "$KEY" "ProxyCommand ssh -F $HOME/.ssh/config -oStrictHostKeyChecking=accept-new -W %h:%p gate"
    reaches "$KEY" 'HostKeyAlias database-one'
    grep -q '^database-one ' .ssh/known_hosts
    printf 'Match originalhost db1 exec "test -d %s"\n%s\n' "$KEYS" "$KEY" >included
    reaches "Include $HOME/included"
    configure "ControlPath $KEYS/%C-%L-%i-%k-%r"
    cp -p keys/lab "$(ssh -GF .ssh/config db1 | sed -n 's/^controlpath //p')"
    reaches 'IdentityFile ${KEYS}/%C-%L-%i-%k-%r'

    ssh-keygen -q -t ed25519 -N '' -f keys/authority
    ssh-keygen -q -t ed25519 -N '' -f keys/certified
    ssh-keygen -q -s keys/authority -I drill -n root keys/certified.pub
    mv keys/certified-cert.pub keys/issued
    on node1 'cat >/etc/ssh/users.pub' <keys/authority.pub
    reaches "IdentityFile $KEYS/certified" "CertificateFile $KEYS/issued"

    ssh-agent -D -a "$PWD/agent" &
    eventually env SSH_AUTH_SOCK="$PWD/agent" ssh-add keys/lab
    reaches "IdentityAgent $PWD/agent" 'IdentityFile none'

    timeout 300 python3 "$HERE/token_agent.py" keys/hardware "$PWD/token" &
    eventually test -S token
    on node1 'cat >>/root/.ssh/authorized_keys' <keys/hardware.pub
    configure "IdentityFile $KEYS/hardware"
    prints 1 "ssh-add $KEYS/hardware" hacluster status
    SSH_AUTH_SOCK=$PWD/token reaches "IdentityFile $KEYS/hardware" 'IdentitiesOnly yes'
    echo "$COUNT configurations" >&3
}

run_phases "$@"
