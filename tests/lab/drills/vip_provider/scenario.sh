# shellcheck shell=bash
# Runs a cluster on a routed network that ignores ARP, and moves its VIPs through a stand-in for Hetzner Cloud.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=rented/cluster.toml
NODES=(node1 node2 node3)
DATABASE=192.168.15.200 EDGE=203.0.113.10
# The bound of the preset "fast" if etcd's leader fails too, and the time that the provider may add.
DOWNTIME_LIMIT=$((31 + 10))

touch api.fault webhook.log
"$here/hetzner_api.py" 192.168.15.1 &
servers=($!)
"$here/../monitoring/receivers.py" &
servers+=($!)
trap 'kill "${servers[@]}"; touch stop' EXIT

address_of() { echo "192.168.15.10${1#node}"; }
next_node() { echo "node$((${1#node} % 3 + 1))"; }
routed_to() { awk -v address="$1" '$1 == address { node = $2 } END { print node }' api.log; }
is_routed_to() { [[ $(routed_to "$1") == "$2" ]]; }
has_left() { [[ $(routed_to "$1") == node[^${2#node}] ]]; }
is_healthy() { eventually prints 0 '' hacluster status; }
set_token() { printf "$1LabTok1%.0s" {1..8} | hacluster secrets set cloud-token; }
target() { echo "host=$1 dbname=shop user=shop sslmode=require connect_timeout=2 passfile=pgpass"; }
sql() { psql -wXAtq "$(target "$1")" -c "$2"; }
can_write() { sql "$1" 'create table if not exists drill (id bigint primary key); delete from drill where false'; }
has_page() { prints 0 ok curl -qsSk -m 2 --noproxy '*' --resolve "shop.example:443:$EDGE" https://shop.example/; }
is_serving() { eventually can_write "$DATABASE port=6432" && eventually has_page; }
switch_over() { hacluster switchover "$1" --auto-approve && eventually is_routed_to $DATABASE "$1" && is_serving; } >&2

# Starts a client of the VIP, and a client of each node's own address.
start_writers() {
    local host first=$((EPOCHSECONDS * 100000))
    rm -f stop
    writers=()
    for host in $DATABASE 192.168.15.10{1,2,3}; do
        first=$((first + 10000))
        TARGET=$(target "$host") STATEMENT='insert into drill values (%(id)s)' PATIENCE=3 \
            /usr/bin/python3 "$here/../../inserter.py" stop "$first" 3000 >"acks.$host" &
        writers+=($!)
    done
    eventually has_new_writes $EPOCHSECONDS
}

has_new_writes() { awk -v since="$1" '$3 > since + 2 { found = 1 } END { exit !found }' acks.$DATABASE; }

# finish_writers FAULT: requires that exactly one node took over from another, and in time.
finish_writers() {
    local downtime writable
    eventually has_new_writes $EPOCHSECONDS
    touch stop
    wait "${writers[@]}"
    downtime=$(sort -nk2 acks.$DATABASE | awk 'NR > 1 && $2 - last > gap { gap = $2 - last } { last = $2 } END { printf "%.1f", gap }')
    writable=$(awk '{ print $2, FILENAME }' acks.192.168.15.10? | sort -n | cut -d' ' -f2 | uniq | wc -l)
    echo "$1: $downtime s"
    ((writable == 2 && ${downtime%.*} < DOWNTIME_LIMIT * ${HACLUSTER_LAB_SLOWER:-1}))
}

use_gateway() {
    sed "s/ADDRESS/$(address_of "$1")/" "$here/routed.network" >"$(lab root "$1")/etc/systemd/network/10-host0.network"
    lab enter "$1" sh -c 'networkctl reload && ip neighbour flush all'
}

routed_network() {
    local node
    lab kill nas
    sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.{all,br0}.send_redirects=0 net.ipv4.conf.br0.proxy_arp_pvlan=1 \
        net.ipv4.neigh.br0.proxy_delay=0
    nft 'add table bridge routed; add chain bridge routed forward { type filter hook forward priority 0; policy drop; }'
    ip neighbour replace $DATABASE lladdr 02:00:00:00:00:ff dev br0 nud permanent
    for node in "${NODES[@]}"; do use_gateway "$node"; done
} >&2

without_provider() {
    mkdir rented
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    prints 1 'ignores ARP' apply
    is_converged
    prints 0 token eval "$(refusal explain apply)"
    (umask 077 && echo "*:*:*:shop:$(hacluster output postgres.shop.password)" >pgpass)
}

add_provider() {
    sed -i "/^\[vip\]/a edge = \"$EDGE\"" "$HACLUSTER_FILE"
    cat "$here/provider.toml" >>"$HACLUSTER_FILE"
    set_token w
    apply
    is_serving
    is_converged
    is_healthy
    hacluster drift-check
} >&2

refused_token() {
    set_token r
    prints 1 token_readonly apply
    is_healthy
    set_token w
    is_converged
} >&2

# Each node becomes the primary once.
switchovers() {
    local node
    for node in "${NODES[@]}"; do
        is_healthy
        switch_over "$(next_node "$(routed_to $DATABASE)")"
    done
}

primary_killed() {
    local primary
    primary=$(routed_to $DATABASE)
    is_healthy
    start_writers
    lab kill "$primary" >&2
    finish_writers 'power loss'
    is_serving
    lab boot "$primary" >&2
    is_healthy
}

# The node holds both VIPs, and still reaches the API and its clients.
primary_cut_off() {
    local node address
    node=$(routed_to $EDGE) address=$(address_of "$node")
    is_routed_to $DATABASE "$node" || switch_over "$node"
    is_healthy
    start_writers
    cp api.log before.log
    nft "add table ip cut; add chain ip cut in { type filter hook prerouting priority 0; }
        add rule ip cut in ip saddr $address icmp type echo-request drop
        add rule ip cut in ip saddr $address ip daddr != 192.168.15.1 drop
        add rule ip cut in ip daddr $address drop"
    eventually has_left $DATABASE "$node"
    eventually prints 0 'reaches neither its gateway' lab enter "$node" /etc/hacluster/vip/agent report
    finish_writers partition
    is_serving
    prints 1 '' grep "$node" <(tail -n +$(($(wc -l <before.log) + 1)) api.log)
    nft delete table ip cut
    is_healthy
    is_serving
}

slow_actions() {
    is_healthy
    echo slow >api.fault
    switch_over "$(next_node "$(routed_to $DATABASE)")"
    : >api.fault
}

rate_limit() {
    local primary
    primary=$(routed_to $DATABASE)
    is_healthy
    echo limited >api.fault
    lab kill "$primary"
    is_serving
    : >api.fault
    lab boot "$primary"
    is_healthy
} >&2

own_command() {
    local node
    for node in "${NODES[@]}"; do
        lab sh "$node" apt-get -qq -y install hcloud-cli
        install "$here/move-vip.sh" "$(lab root "$node")/usr/local/sbin/move-vip"
    done
    sed -i.hetzner 's|^api_url.*|type = "command"\ncommand = ["move-vip"]|' "$HACLUSTER_FILE"
    apply
    is_healthy
    switch_over "$(next_node "$(routed_to $DATABASE)")"
    mv "$HACLUSTER_FILE.hetzner" "$HACLUSTER_FILE"
    apply
} >&2

add_monitoring() {
    cat "$here/monitoring.toml" >>"$HACLUSTER_FILE"
    printf 'http://192.168.15.1:8080/webhook' | hacluster secrets set webhook
    apply
    is_healthy
} >&2

# was_sent STATUS: prints the summary of the database's VipNotMoved, if the receiver got it with that status.
was_sent() {
    jq -ser --arg status "$1" 'map(.body.alerts[] | select(.status == $status and .labels.alertname == "VipNotMoved"
        and .labels.vip == "database"))[0].annotations.summary' webhook.log
}

api_down() {
    local primary successor started
    primary=$(routed_to $DATABASE)
    echo down >api.fault
    prints 1 'could not follow' hacluster switchover "$(next_node "$primary")" --auto-approve
    eventually prints 2 'a VIP could not move' hacluster status
    can_write $DATABASE
    lab kill "$primary" >&2
    started=$SECONDS
    eventually prints 4 'has not moved the database VIP' hacluster status
    HACLUSTER_LAB_SLOWER=$((3 * ${HACLUSTER_LAB_SLOWER:-1})) eventually prints 0 'Hetzner Cloud returned maintenance' was_sent firing
    echo "alert: $((SECONDS - started)) s"
    successor=$(was_sent firing | grep -o 'node[123]')
    can_write "$(address_of "$successor")"
    prints 4 maintenance hacluster logs vip_provider
    : >api.fault
    is_serving
    lab boot "$primary" >&2
    HACLUSTER_LAB_SLOWER=$((3 * ${HACLUSTER_LAB_SLOWER:-1})) eventually was_sent resolved >/dev/null
}

reinstalled_node() {
    local node
    node=$(next_node "$(routed_to $DATABASE)")
    lab reset "$node"
    use_gateway "$node"
    lab packages iputils-ping hcloud-cli
    # shellcheck disable=SC2086 # a list of names
    lab packages $MONITORING_PACKAGES
    apply
    is_healthy
    switch_over "$node"
} >&2

run_phases routed_network without_provider add_provider refused_token switchovers primary_killed primary_cut_off \
    slow_actions rate_limit own_command reinstalled_node add_monitoring api_down
