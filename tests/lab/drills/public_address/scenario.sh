# shellcheck shell=bash
# Runs a cluster on documentation addresses, which hacluster treats as public. Every address exists only in the lab.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=public/cluster.toml
SUBNET=203.0.113
# The lab's bridge has these addresses: one in another network, and one in the nodes' subnet.
OUTSIDER=198.51.100.7
NEIGHBOR=$SUBNET.1

# Without the lab's bridge, the scans would leave this machine.
[[ $(ip -o address show br0) == *' 192.168.15.1/24 '* && -z $(ip route show default) ]]
trap 'for address in $OUTSIDER $NEIGHBOR; do ip address delete "$address/24" dev br0; done' EXIT
for address in $OUTSIDER $NEIGHBOR; do ip address replace "$address/24" dev br0; done

connect_from() { ip route replace $SUBNET.96/28 dev br0 src "$1"; }
explained() { hacluster --json explain ports | python3 "$here/explained.py" "$@"; }

# scan_finds SOURCE NODE PORTS: a scan of all TCP ports finds exactly these, as `explain ports` predicts.
scan_finds() {
    local found
    connect_from "$1"
    found=$(python3 "$here/../../scan.py" 1-65535 "$SUBNET.10${2#node}" | cut -d' ' -f2 | sort -n | xargs)
    echo "$2 from $1: $found"
    [[ $found == "$3" && $(explained open "$2" "$1") == "$3" ]]
}

add_networks() {
    local n
    for n in 1 2 3; do
        lab sh "node$n" "printf 'Address=$SUBNET.10$n/24\n' >>/etc/systemd/network/10-host0.network && networkctl reload"
        eventually prints 0 "$SUBNET.10$n" lab sh "node$n" ip address
    done
    mkdir -p ~/.ssh public private
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} ~/.ssh
}

# The inventory has only private addresses, so the public ones must be found on the nodes.
second_interface() {
    local -x HACLUSTER_FILE=private/cluster.toml
    hacluster init 192.168.15.10{1,2,3} --accept-new
    grep -q '^admin_from = \[\]' "$HACLUSTER_FILE"
    sed -i '/^\[firewall\]/a enabled = false' "$HACLUSTER_FILE"
    prints 0 HAC-W490 hacluster plan
}

install() {
    connect_from $OUTSIDER
    prints 0 'has no VIP' hacluster init $SUBNET.10{1,2,3} --accept-new
    lab sh node3 systemd-run -q --unit site python3 -m http.server -d /mnt 8080
    cat "$here/edge.toml" >>"$HACLUSTER_FILE"
    [[ $(hacluster validate 2>&1) != *HAC-W49* ]]
    apply
    is_converged
    eventually prints 0 '' hacluster status
}

scan_from_outside() {
    local source
    for source in $OUTSIDER $NEIGHBOR; do
        scan_finds "$source" node1 '22 80 443'
        scan_finds "$source" node2 '22 80 443'
        scan_finds "$source" node3 22
    done
}

compare_sockets() {
    local node
    for node in node1 node2 node3; do
        lab sh $node ss -Hlntup >sockets.txt
        explained sockets $node sockets.txt
    done
}

# A dashboard is reachable only through a tunnel, until `admin_from` admits a network.
admit_operators() {
    mkdir -p public/playbooks
    cp "$here/panel.toml" public/playbooks
    printf '\n[panel]\nhosts = ["node3"]\n' >>"$HACLUSTER_FILE"
    apply
    scan_finds $OUTSIDER node3 22
    printf 'GET / HTTP/1.0\r\n\r\n' | prints 0 '200 OK' \
        ssh -F none -i ~/.ssh/id_ed25519 -o UserKnownHostsFile=tunnel_hosts -o StrictHostKeyChecking=accept-new \
        -W 127.0.0.1:8000 root@$SUBNET.103
    sed -i "s|^admin_from.*|admin_from = [\"$OUTSIDER/32\"]|" "$HACLUSTER_FILE"
    apply
    scan_finds $OUTSIDER node3 '22 8000'
    scan_finds $NEIGHBOR node3 22
}

# The same scan finds the services once the firewall is gone. HAProxy itself resets sources outside the subnet.
without_firewall() {
    lab sh node3 systemctl stop site
    sed -i '/^\[firewall\]/a enabled = false' "$HACLUSTER_FILE"
    prints 0 HAC-W490 hacluster validate
    lab sh node3 nft delete table inet hacluster
    scan_finds $NEIGHBOR node3 '22 2479 2480 5000 5001 5432 6432 8000 8008 8404 8432'
}

run_phases "$@"
