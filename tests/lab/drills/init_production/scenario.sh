# shellcheck shell=bash
# Goes from fresh nodes to production with `init` and `apply`, without editing a file. Arguments select the phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

ADDRESSES=(192.168.15.10{1,2,3})

download() {
    xargs -L 1 lab packages <"$here/../year/packages"
    lab packages wireguard-tools wireguard-go iputils-ping
}

# The documentation addresses count as public, and exist only in the lab.
separate_subnets() {
    local n
    ADDRESSES=(203.0.113.{1,65,129})
    ip address replace 203.0.113.254/24 dev br0
    for n in 1 2 3; do
        lab sh "node$n" "printf '[Network]\nAddress=${ADDRESSES[n - 1]}/26\n[Route]\nDestination=203.0.113.0/24\n' >>/etc/systemd/network/10-host0.network && networkctl reload"
        eventually ping -c 1 "${ADDRESSES[n - 1]}"
    done
}

install() {
    local began=$SECONDS
    lab kill nas
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init "${ADDRESSES[@]}" --name cold --accept-new --alerts http://192.168.15.1:8080/hook
    apply
    echo "init and apply: $((SECONDS - began)) s" >&3
    is_converged
}

delivers_alerts() {
    /usr/bin/python3 "$here/../monitoring/receivers.py" &
    eventually hacluster alerts test
    eventually grep -q firing hook.log
}

restores_its_backup() {
    eventually prints 0 full hacluster backup list
    prints 0 'was restored and read' hacluster exec --on node1 -- /etc/pgbackrest/test cluster
    eventually hacluster status
}

# open_ports SOURCE: prints the ports of the first node that this address of the lab can reach.
open_ports() {
    ip route replace "${ADDRESSES[0]}/32" dev br0 src "$1"
    python3 "$here/../../scan.py" 1-65535 "${ADDRESSES[0]}" | cut -d' ' -f2 | sort -n | xargs
    ip route delete "${ADDRESSES[0]}/32"
}

closes_its_ports() {
    ip address replace 198.51.100.7/24 dev br0
    lab sh node1 'ip route replace 198.51.100.0/24 dev host0'
    [[ $(open_ports 198.51.100.7) == 22 ]]
    # Without the table, the services are closed as well.
    sed -i '/^\[firewall\]/,/^$/d' "$HACLUSTER_FILE"
    apply
    lab sh node1 systemd-run -q --unit site python3 -m http.server -d /mnt 8080
    eventually prints 0 '22 8080' open_ports 198.51.100.7
    [[ $(open_ports 198.51.100.7) == '22 8080' ]]
    ip address delete 198.51.100.7/24 dev br0
}

# An application's address of the database is its own node.
survives_a_failover() {
    local primary other=node1 began
    primary=$(hacluster --json status | jq -er 'select(.type == "status").patroni_leader.name')
    [[ $primary != node1 ]] || other=node2
    write() { hacluster output postgres.app.password | lab sh $other "PGPASSWORD=\$(cat) timeout 5 psql -h 127.0.0.1 -p 5000 -U app -c '$1'"; }
    write 'create table rows ()'
    began=$SECONDS
    lab kill "$primary"
    eventually write 'insert into rows default values'
    echo "writes after a failover: $((SECONDS - began)) s" >&3
}

run_phases "$@"
