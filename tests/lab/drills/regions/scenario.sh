# shellcheck shell=bash
# Runs the two example regions in the lab's network. Arguments select the steps to run.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

BACKUP_UNIT=pgbackrest-backup@full
EU=(node1 node2 node3) US=(bench9 bench10 bench11)
declare -A VIP=([eu]=192.168.15.110 [us]=192.168.15.140 [delayed]=192.168.15.50)
declare -A NAME_SERVER=([eu]=192.168.15.103 [us]=192.168.15.131)

eu() { hacluster --file region-eu.toml "$@"; }
us() { hacluster --file region-us.toml "$@"; }
delayed() { hacluster --file region-delayed.toml "$@"; }
apply_in() { for region; do HACLUSTER_FILE=region-$region.toml apply; done; }
is_unchanged() { for region; do prints 0 'No changes' "$region" apply --auto-approve || return; done; }
is_healthy() { for region; do eventually prints 0 '' "$region" status; done; }
measured() { echo "$1" >>results; }

# query ADDRESS STATEMENT: connects as an application that has resolved the global name to the address.
query() {
    DRILL_CLIENT=1 PGPASSWORD=$(<password) timeout 20 psql -AtXqw -c "$2" \
        "host=db.global.example.org hostaddr=$1 user=app sslmode=verify-full sslrootcert=ca.crt connect_timeout=3"
}
insert() { query "$1" "insert into rows values (${EPOCHREALTIME/./}) returning id"; }
write() { insert "${VIP[$1]}" >>acknowledged; }
is_read_only() { prints 1 'read-only transaction' insert "${VIP[$1]}"; }
has_all_rows() { query "${VIP[$1]}" 'table rows' >present && ! grep -vxFf present acknowledged; }

# resolves_to PRIMARY REGION: queries the name server of the region.
resolves_to() { [[ $(dig +short +time=2 +tries=1 "@${NAME_SERVER[$2]}" db.global.example.org) == "${VIP[$1]}" ]]; }

# expect_roles PRIMARY STANDBY
expect_roles() {
    eventually write "$1"
    has_all_rows "$1"
    eventually has_all_rows "$2"
    is_read_only "$2"
    eventually resolves_to "$1" eu
    eventually resolves_to "$1" us
    eventually prints 0 '' "$1" dr status
}

# Each region gets its own part of the lab's subnet, so that no rule for a LAN admits the other region.
write_inventories() {
    for region in eu us; do
        sed -E 's|^allow .*|allow = ["192.168.15.1/32"]|; /^tuning /d
            s|10.1.0.0/24|192.168.15.96/28|; s|10.1.0.1"|192.168.15.97"|; s|10.1.0.1([123])|192.168.15.10\1|g; s|10.1.0.200|192.168.15.110|
            s|10.2.0.0/24|192.168.15.128/28|; s|10.2.0.1"|192.168.15.142"|; s|10.2.0.200|192.168.15.140|
            s|10.2.0.11|192.168.15.129|; s|10.2.0.12|192.168.15.130|; s|10.2.0.13|192.168.15.131|
            s|^\[network\]|&\nntp_servers = []|' "$here/../../../../inventories/region-$region.toml" >"region-$region.toml"
        ssh_table >>"region-$region.toml"
    done
}

# add_route SUBNET HOST...: without this route, a host would send its packets to the subnet from the VIP.
add_route() {
    for host in "${@:2}"; do
        lab enter "$host" sh -c "printf '[Route]\nDestination=$1\n' | tee -a /etc/systemd/network/*.network && networkctl reload"
    done
}

ssh_table() { echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; }

install() {
    rm -f region-* acknowledged
    write_inventories
    add_route 192.168.15.96/28 "${EU[@]}"
    add_route 192.168.15.128/28 "${US[@]}"
    lab latency 40 192.168.15.96/28 192.168.15.128/28
    prints 1 'no reachable primary region' us apply --auto-approve
    lab link "${US[0]}" down
    prints 1 'cannot verify that region us' eu apply --auto-approve
    lab link "${US[0]}" up
    sed -i 's/^version .*/version = 16/' region-us.toml
    prints 1 HAC-E291 eu apply --auto-approve
    for host in "${EU[@]}" "${US[@]}"; do lab enter "$host" test ! -e /etc/hacluster; done
    write_inventories
    apply_in eu us
}

first_rows() {
    us secrets get postgres-app >password
    us output ca_certificate >ca.crt
    query "${VIP[eu]}" 'create table if not exists rows (id bigint)'
    expect_roles eu us
    is_unchanged eu us
    is_healthy eu us
    us drift-check
    prints 1 'not the primary region' us restore latest --confirm us
}

local_switchovers() {
    eventually eu switchover
    eventually us switchover
    expect_roles eu us
}

write_to_both() {
    local deadline=$((SECONDS + 600))
    while [[ ! -e stop ]] && ((SECONDS < deadline)); do
        for region in eu us; do write "$region" 2>/dev/null || sleep 0.1; done
    done
}

# switch FROM TO: switches while a client writes to whichever region accepts the write.
switch() {
    local first status=0
    write "$1"
    first=$(wc -l <acknowledged)
    rm -f stop
    write_to_both &
    "$2" dr promote --confirm "$2" || status=$?
    touch stop
    wait $!
    ((status == 0))
    eventually write "$2"
    measured "switch to $2: no writes for $(tail -n "+$first" acknowledged |
        awk 'last && $1 - last > gap { gap = $1 - last } { last = $1 } END { printf "%.0f", gap / 1e6 }') s"
    expect_roles "$2" "$1"
    prints 0 'already the primary' "$2" dr promote
    is_unchanged eu us
}

# backups_work REGION HOST
backups_work() {
    lab enter "$2" timeout 600 sh -c "while systemctl is-active $BACKUP_UNIT | grep -q activating; do sleep 2; done"
    prints 3 inactive lab enter "$2" systemctl is-active "$BACKUP_UNIT" ||
        { lab enter "$2" journalctl -u "$BACKUP_UNIT" -n 20 -o cat >&2; return 1; }
    "$1" backup verify
}

planned_switch() {
    prints 1 'pass --confirm us' us dr promote
    prints 1 'is not fenced' us dr promote --fenced eu --confirm us
    switch eu us
    backups_work us "${US[2]}"
    cp region-eu.toml current
    sed -i '/^\[dr\]/,/^initial_role/d' region-eu.toml
    prints 1 'is a standby region' eu apply --auto-approve
    mv current region-eu.toml
}

fail_back() {
    backups_work us "${US[2]}"
    # A backup that the switch interrupts must not leave the standby region unhealthy.
    lab enter "${US[2]}" systemctl start --no-block "$BACKUP_UNIT"
    switch us eu
    backups_work eu "${EU[2]}"
    is_healthy eu us
}

cut_link() { lab isolate 192.168.15.96/28; }
restore_link() { lab isolate off; }
has_unreplicated_row() { [[ $(query "${VIP[$1]}" "select count(*) from rows where id = $(<unreplicated)") == "$2" ]]; }

take_over() {
    eventually prints 1 'pass --fenced eu' us dr promote --confirm us
    local started=$SECONDS
    prints 0 'Data at risk' us dr promote --fenced eu --confirm us
    eventually write us
    eventually resolves_to us us
    ((SECONDS - started < 300))
    measured "$1: writes and DNS $((SECONDS - started)) s after the command"
}

# Gives the primary region the epoch of a promotion by a clock that was years ahead.
promoted_in_the_future() {
    local config='patronictl -c /etc/patroni/config.yml'
    lab enter "${EU[0]}" sh -c "$config edit-config --force -s promotion.epoch=4000000000"
    eventually prints 0 'highest_seen_epoch: 4000000000' lab enter "${US[0]}" sh -c "$config show-config"
}

region_lost() {
    prints 0 'unreplicated commits are lost' eu explain faults
    cut_link
    insert "${VIP[eu]}" >unreplicated
    lab kill "${EU[@]}"
    restore_link
    take_over 'region lost'
    has_unreplicated_row us 0
    is_unchanged us
    lab boot "${EU[@]}"
    eventually is_read_only eu
    eventually prints 2 'region eu is fenced' us dr status
    apply_in eu
    is_read_only eu
    # A region that had accepted writes after its boot would have its own timeline, and another error.
    prints 1 'of WAL that us lacks' eu dr demote --confirm eu
    has_unreplicated_row eu 1
    eu dr demote --accept-data-loss --confirm eu
    expect_roles us eu
    has_unreplicated_row eu 0
}

# The operator wrongly declares a running region fenced, and that region fails over in the meantime.
region_isolated() {
    cut_link
    eventually eu switchover
    eventually insert "${VIP[eu]}" >unreplicated
    nft add chain bridge isolation ssh '{ type filter hook output priority 0; }'
    nft add rule bridge isolation ssh ip daddr 192.168.15.96/28 tcp dport 22 drop
    take_over 'region isolated'
    insert "${VIP[eu]}"
    restore_link
    local started=$SECONDS
    eventually is_read_only eu
    measured "read-only $((SECONDS - started)) s after the link returned"
    has_unreplicated_row eu 1
    prints 1 'its own timeline' eu dr demote --accept-data-loss --confirm eu
    eu dr demote --reinit --confirm eu
    lab enter "${EU[0]}" sh -c 'test -e /var/lib/postgresql/17/eu.replaced-*/PG_VERSION'
    expect_roles us eu
}

empty_eu() { lab reset "${EU[@]}"; }

region_rebuilt() {
    add_route 192.168.15.96/28 "${EU[@]}"
    write us
    prints 1 'region us has the data' eu apply --auto-approve
    sed -i 's/^initial_role .*/initial_role = "standby"/' region-eu.toml
    apply_in eu
    expect_roles us eu
    measured "the rebuilt region has all $(wc -l <acknowledged) rows"
}

demote_and_resume() {
    eu dr demote --confirm eu
    eventually is_read_only eu
    is_read_only us
    prints 0 'no commit is lost' eu dr promote --confirm eu
    expect_roles eu us
}

rotation() {
    eu secrets rotate postgres.replication patroni.rest
    prints 0 'region-us.toml apply' eu apply --auto-approve
    prints 0 'Every node has the new secrets' us apply --auto-approve
    eventually us switchover
    expect_roles eu us
}

delayed_replica() {
    lab boot nas
    sed -i 's/"region-us.toml"\]/"region-us.toml", "region-delayed.toml"]/' region-{eu,us}.toml
    { cat "$here/delayed.toml" && ssh_table; } >region-delayed.toml
    apply_in eu us delayed
    is_unchanged delayed
    insert "${VIP[eu]}" >unreplicated
    eventually has_unreplicated_row us 1
    sleep 10
    has_unreplicated_row delayed 0
    prints 0 'delayed by 3600s' delayed status
    prints 1 'is delayed' delayed dr promote --confirm delayed
    sed -i 's/"1h"/"5s"/' region-delayed.toml
    apply_in delayed
    eventually has_unreplicated_row delayed 1
}

# A checkout that lacks the primary region finds no primary, and must not take over.
outdated_checkout() {
    mkdir -p outdated
    cp -p region-{us,delayed}.toml outdated
    sed -i 's/"region-eu.toml", //' outdated/region-*.toml
    sed -i 's/^initial_role .*/initial_role = "primary"/' outdated/region-us.toml
    prints 1 'region eu has a replication slot' hacluster --file outdated/region-us.toml dr promote --confirm us
    prints 1 'is still streaming' hacluster --file outdated/region-us.toml dr promote --fenced eu --confirm us
    expect_roles eu us
}

switch_with_node_down() {
    lab kill "${US[0]}"
    write eu
    eventually has_all_rows us
    us dr promote --confirm us
    lab boot "${US[0]}"
    expect_roles us eu
    eventually has_all_rows delayed
    is_healthy eu us
}

: >results
run_phases "$@" >&2
cat results
