# shellcheck shell=bash disable=SC2016
# scenario.sh POWER_LOSSES HEALING_PARTITIONS OVERLOAD_SECONDS PHASE...
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

POWER_LOSSES=$1 HEALING_PARTITIONS=$2 OVERLOAD_SECONDS=$3
NODES=(node1 node2 node3) VIP=192.168.15.200
export HOME=$PWD HACLUSTER_FILE=new/cluster.toml PGPASSFILE=pgpass
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

address() { echo "192.168.15.10${1#node}"; }
on() { lab enter "$1" sh -ec "cd /; $2"; }
on_all() { for node in "${NODES[@]}"; do on "$node" "$1" || return; done; }
sql() { timeout 20 psql -wXAtq "host=$VIP user=app connect_timeout=2" -c "$1"; }
patroni() { curl -qsf -m 2 --noproxy '*' --cacert ca.crt "https://$1:8008/$2"; }
has_voters() { patroni $VIP cluster | jq -e '[.members[] | select(.role == "quorum_standby" and .state == "streaming")] | length == 2' >/dev/null; }
is_settled() { has_voters && [[ $(sql 'select count(*) from pg_stat_replication') == 2 ]]; }
releases() { on_all "journalctl -q -u patroni-fence --since @$began" | grep -c 'released the leader lock' || :; }
block() { on "$1" "nft add table ip drill '{ chain drill { type filter hook $2 priority -5; $3; }; }'"; }
unblock() { on "$1" 'nft delete table ip drill'; }
# The other nodes as an nftables set.
others() { echo "{ $(address "${standbys[0]}"), $(address "${standbys[1]}") }"; }

# Waits for both standbys, and requires that exactly one node is the primary.
find_roles() {
    eventually is_settled
    # After a partition, etcd's connections recover only at TCP's next retransmission.
    eventually on_all '! ss -Htni state established "( sport = :2480 )" | grep -q backoff'
    standbys=() began=$(date +%s)
    for node in "${NODES[@]}"; do
        if patroni "$(address "$node")" primary >/dev/null; then primary=$node; else standbys+=("$node"); fi
    done
    ((${#standbys[@]} == 2))
}

start_clients() {
    clients=()
    for node in "${NODES[@]}"; do
        on "$node" 'rm -f /run/stop-client'
        cut -d : -f 5 pgpass | lab enter "$node" python3 -c "$(<"$here/client.py")" "$node" $VIP "$(address "$primary")" >"$node.json" &
        clients+=($!)
    done
    for node in "${NODES[@]}"; do for path in vip direct pooler; do eventually grep -q "$path.*row" "$node.json"; done; done
    # Varies the fault's position in Patroni's loop.
    sleep "$((RANDOM % 3)).$((RANDOM % 10))"
}

has_failed_over() { (($(grep -h '"vip"' "${standbys[@]/%/.json}" | grep -o 'timeline.*' | sort -u | wc -l) > 1)); }

# finish FILTER [LATE]: requires that no row is lost, no rule is left, and the clients' summary satisfies the filter.
finish() {
    eventually is_settled
    on_all 'touch /run/stop-client'
    wait "${clients[@]}" || :
    eventually sql 'select id from rows' >rows
    /usr/bin/python3 "$here/summary.py" "$primary" "${NODES[@]/%/.json}" <rows | tee summary.json
    jq -e ".clients == 9 and .lost == 0 and .${2:-late} == 0 and ($1)" summary.json >/dev/null
    [[ $(on_all 'nft list tables') != *fence* ]]
}

# fail_over FAULT REPAIR FILTER [LATE]
fail_over() {
    start_clients
    eval "$1"
    eventually has_failed_over
    eval "$2"
    finish ".timelines == 2 and $3" "${4:-}"
}

report() { jq -rs "def round1: . * 10 | round / 10; def median: sort | .[length / 2 | floor]; \"$2\"" "$1" >&3; }

install() {
    lab kill nas
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
    apply
    hacluster output ca_certificate >ca.crt
    (umask 077 && echo "*:*:*:app:$(hacluster output postgres.app.password)" >pgpass)
    sql 'create table rows (id bigint primary key)'
    eventually prints 0 full hacluster backup list
    eventually prints 0 'after 3 s without a response' hacluster status
    is_converged
}

agent_cost() {
    find_roles
    on "${standbys[0]}" 'cd /proc/$(systemctl show -P MainPID patroni-fence); before=$(cut -d " " -f 14,15 stat); sleep 20
        echo $before $(cut -d " " -f 14,15 stat) $(grep VmHWM status)' |
        awk '{ cpu = ($3 + $4 - $1 - $2) / 20; mb = $6 * 1024 / 1e6
            printf "the agent uses %.1f%% of a core and %.0f MB\n", cpu, mb; exit cpu > 1 || mb > 30 }' >&3
}

# Each ratio compares two adjacent runs on the primary's node. With `local`, the standbys still stream.
commit_cost() {
    local latency count bench='runuser -u postgres -- pgbench'
    find_roles
    on "$primary" "$bench -iq -s 2"
    for latency in 0 2; do
        ((latency == 0)) || lab latency $latency "$primary,$VIP" "${standbys[@]}"
        for count in 1 16; do
            on "$primary" "for mode in local on local on local on; do
                PGOPTIONS=-csynchronous_commit=\$mode $bench -nN -M prepared -c $count -T 3; done" | awk '/^tps/ { print $3 }' >tps
            report tps "$count clients, $latency ms: \\([.[0, 2, 4]] | median | round) tps, and \\([range(0; 6; 2) as \$run | .[\$run + 1] / .[\$run]] | median * 100 | round)% of that with quorum commit"
        done
    done
    lab latency off
    on "$primary" "$bench -i -I d; runuser -u postgres -- psql -Xqc checkpoint"
}

move_etcd_leader() {
    on "$primary" "etcdctl --endpoints $(printf 'https://%s:2479,' 192.168.15.10{1,2,3} | sed 's/,$//') move-leader \$(etcdctl member list | grep $primary | cut -d , -f 1)"
}

use_etcd_of_primary() {
    for node in "${standbys[@]}"; do
        block "$node" output "meta skuid postgres ip daddr $(others) tcp dport 2479 reject with tcp reset"
    done
    for node in "${standbys[@]}"; do
        eventually prints 0 patroni on "$node" "ss -Htnp state established dst $(address "$primary"):2479"
        unblock "$node"
    done
}

power_losses() {
    local round preparations=(: move_etcd_leader use_etcd_of_primary)
    rm -f losses.json
    for ((round = 0; round < POWER_LOSSES; round++)); do
        find_roles
        ${preparations[round % 3]}
        fail_over "lab kill $primary" "lab boot $primary" '.downtime <= 10 and .pooled > 10 and .pooled_errors == []'
        cat summary.json >>losses.json
    done
    report losses.json '\(length) power losses: writes resumed after a median of \(map(.downtime) | median | round1) s, and at most \(map(.downtime) | max | round1) s'
    report losses.json 'none of \(map(.pooled) | add) pooled transactions failed, and the longest took \(map(.pooled_wait) | max | round1) s'
    jq -se 'map(.downtime) | sort | .[length / 2 | floor] <= 5' losses.json
}

without_agents() {
    find_roles
    on_all 'systemctl stop patroni-fence'
    prints 2 'unavailable: patroni-fence.service on' hacluster status
    fail_over "lab kill $primary" "lab boot $primary" '.downtime <= 31'
    report summary.json 'without the agents: \(.[0].downtime | round1) s'
    apply
}

partitions() {
    local hook
    find_roles
    fail_over "lab link $primary down" "lab link $primary up" '.downtime <= 10'
    for hook in input:saddr output:daddr; do
        find_roles
        fail_over "block $primary ${hook%:*} 'ip ${hook#*:} $(others) drop'" "unblock $primary" '.downtime <= 10'
    done
    find_roles
    fail_over "lab isolate $primary" 'lab isolate off' '.downtime <= 10'
    hacluster why --since "$(date -ud "@$began" +%FT%TZ)" >why.txt || :
    prints 0 "$primary was cut off" cat why.txt
    prints 0 "released the leader lock of $primary" cat why.txt
}

lost_standby() {
    find_roles
    start_clients
    block "${standbys[0]}" input "ip saddr $(address "$primary") drop"
    sleep 20
    unblock "${standbys[0]}"
    finish '.timelines == 1 and .stall < 1'
    prints 0 "$primary is unreachable" on "${standbys[0]}" "journalctl -u patroni-fence --since @$began"
    [[ $(releases) == 0 ]]
}

# Disturbs one standby after its rule, after its vote, and after the release. A standby that accepted a failsafe request
# in the previous round does not query the other standby, but follows it.
disturbed_agents() {
    local action step script
    for action in 'systemctl kill -s KILL patroni-fence' 'systemctl restart nftables'; do
        for step in 'nft list tables | grep -q fence' 'journalctl -qu patroni-fence --since -2s | grep -q unreachable' \
            'journalctl -qu patroni --since -2s | grep -q -e Got.response -e primary_conninfo..changed'; do
            find_roles
            script="timeout 40 sh -c 'until $step; do sleep 0.03; done'; $action"
            fail_over "lab isolate $primary; on ${standbys[0]} ${script@Q}" 'lab isolate off' '.downtime <= 31'
        done
    done
}

# A frozen server can still send the response to a commit that a standby had confirmed before the freeze.
hung_primary() {
    local signal='systemctl kill --kill-whom=main patroni -s'
    find_roles
    fail_over "lab pause $primary; sleep 40" "lab resume $primary" '.downtime <= 15' late_and_new
    find_roles
    # Without the checker, nothing restarts Patroni.
    fail_over "on $primary 'systemctl stop hacluster-checker; $signal STOP'" \
        "on $primary '$signal CONT; systemctl start hacluster-checker'" true
    [[ $(releases) == 0 ]]
    find_roles
    fail_over "lab link $primary down; lab pause $primary" "lab link $primary up; lab resume $primary" '.downtime <= 10' late_and_new
}

force_release() { lab enter "${standbys[0]}" python3 - "$@" <"$here/release.py"; }

guards() {
    local signal='systemctl kill --kill-whom=main patroni -s'
    find_roles
    prints 0 kept force_release sync
    prints 0 kept force_release config
    prints 1 'has not detached' lab enter "${standbys[0]}" runuser -u postgres -- python3 - <"$here/promote_without_lock.py"
    prints 1 'no longer holds the leader lock' on "${standbys[0]}" 'runuser -u postgres /etc/patroni/may-lead'
    # The primary keeps running and streaming, and never learns that its lock is gone.
    fail_over "on $primary 'systemctl stop hacluster-checker; $signal STOP'; prints 0 released force_release" \
        "on $primary '$signal CONT; systemctl start hacluster-checker'" true
}

planned_operations() {
    find_roles
    hacluster switchover "${standbys[0]}" --auto-approve
    eventually prints 0 '' hacluster status
    on "${standbys[0]}" 'touch /run/reboot-required'
    hacluster patch --on "${standbys[0]}" --reboot --auto-approve
    eventually is_settled
    hacluster restore latest --confirm cold
    eventually prints 0 '' hacluster status
    [[ $(releases) == 0 ]]
    prints 0 'up to 10 s' hacluster drill isolate-leader --confirm cold
}

# Every other partition ends between 2.8 and 4.3 s, around the release.
healing_partitions() {
    local round hundredths
    rm -f healed.json
    for ((round = 0; round < HEALING_PARTITIONS; round++)); do
        find_roles
        start_clients
        hundredths=$((round % 2 ? 200 + RANDOM % 600 : 280 + RANDOM % 150))
        echo "isolating $primary for ${hundredths}0 ms"
        cut_off "$primary" "${hundredths}0"
        sleep 4
        finish true
        cat summary.json >>healed.json
    done
    find_roles
    report healed.json '\(length) healing partitions, of which \(map(select(.timelines > 1)) | length) ended in a failover'
}

# cut_off NODE MILLISECONDS: the kernel ends the outage, so that it is no longer on an overloaded machine.
cut_off() {
    on "$1" "nft add table ip drill '{ set peers { type ipv4_addr; timeout ${2}ms; elements = $(others); };
        chain input { type filter hook input priority -5; ip saddr @peers drop; };
        chain output { type filter hook output priority -5; ip daddr @peers drop; }; }'; sleep ${2}e-3"
    unblock "$1"
}

# More clients than the primary accepts connect without a pause. The second half also has a round-trip time of 200 ms.
overload() {
    local half end outages=0
    find_roles
    start_clients
    on_all "systemd-run -q --collect --unit drill-load -p RuntimeMaxSec=$((OVERLOAD_SECONDS + 300)) sh -c 'while :; do :; done'"
    cut -d : -f 5 pgpass | timeout $((OVERLOAD_SECONDS + 300)) /usr/bin/python3 "$here/connection_storm.py" $VIP "$OVERLOAD_SECONDS" >storm.txt &
    clients+=($!)
    for half in 1 2; do
        ((half == 1)) || lab latency 200 "$primary,$VIP" "${standbys[@]}"
        for ((end = SECONDS + OVERLOAD_SECONDS / 2; SECONDS < end; outages++)); do
            sleep $((10 + RANDOM % 10))
            cut_off "$primary" 2000
        done
    done
    lab latency off
    on_all 'systemctl stop drill-load'
    finish '.timelines == 1'
    [[ $(releases) == 0 ]]
    echo "no failover in $OVERLOAD_SECONDS s of CPU overload with $outages outages of 2 s; $(<storm.txt)" >&3
    grep -q ' [1-9][0-9]* refused' storm.txt
}

# Leads to the settings of an earlier release and back, with one apply each.
turn_off() {
    find_roles
    start_clients
    sed -i '/^\[postgres\]/a synchronous = false' $HACLUSTER_FILE
    prints 0 'a failover can lose the last ones' apply
    on_all '! systemctl -q is-active patroni-fence && test ! -e /etc/patroni/fence.json'
    sed -i '/^synchronous = false/d' $HACLUSTER_FILE
    prints 0 'commits wait for a standby from now on' apply
    finish '.timelines == 1'
    is_converged
}

run_phases "${@:4}"
