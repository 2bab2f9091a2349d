# shellcheck shell=bash
# Upgrades a cluster to another major version and back, under load through PgBouncer. The arguments select phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/online_upgrade/packages.sh
source "$here/packages.sh"
# shellcheck source=tests/lab/drills/online_upgrade/every_kind.sh
source "$here/every_kind.sh"

[[ ${1:-} == download ]] || export HOME=$PWD
export HACLUSTER_FILE=upgrade/cluster.toml
CLIENT='host=192.168.15.200 port=6432 dbname=shop user=shop sslmode=require passfile=pgpass'
[[ ${1:-} != with_haproxy ]] || CLIENT=${CLIENT/.200/.101}
PAUSE_LIMIT=$((5 * ${HACLUSTER_LAB_SLOWER:-1}))
trap 'touch stop' EXIT

sql() { psql -wXAtq "$CLIENT" -v ON_ERROR_STOP=1 -c "$1"; }
on() { lab enter "$1" runuser -u postgres -- psql -XAtq "${@:2}"; }
members() {
    echo node1 node2
    if grep -q '"nas"' "$HACLUSTER_FILE"; then echo nas; elif ! grep -q '"-patroni"' "$HACLUSTER_FILE"; then echo node3; fi
}
primary() { for member in $(members); do [[ $(on "$member" -c 'select pg_is_in_recovery()') != f ]] || echo "$member"; done; }
replica() { if [[ $(primary) == node1 ]]; then echo node2; else echo node1; fi; }
set_version() { sed -i "s/^version = .*/version = $1/" "$HACLUSTER_FILE"; }
upgrade() { hacluster upgrade --confirm shop "$@" >&2; }
runs_version() { for member in $(members); do [[ $(on "$member" -c 'show server_version') == "$1".* ]] || return; done; }
is_settled() { eventually hacluster status >/dev/null && is_converged; }

start_writer() {
    rm -f stop
    /usr/bin/python3 "$here/writer.py" "$CLIENT" >writes &
    writer=$!
    eventually grep -q ^ok writes
}

stop_writer() {
    touch stop
    wait "$writer"
    awk '$1 == "ok" { print $2 }' writes >>acknowledged
}

has_all_rows() {
    local node
    for node in $(members); do
        [[ -z $(comm -23 <(sort acknowledged) <(on "$node" -d shop -c 'select id from orders' | sort)) ]] || return
    done
    [[ $(sql 'select (select sum(total) from counters) = count(*) from orders') == t ]]
}

# switch_under_load VERSION
switch_under_load() {
    local pause size
    size=$(sql "select pg_size_pretty(pg_database_size('shop'))")
    set_version "$1"
    start_writer
    upgrade --online 2>&1 | tee upgrade.log >&2
    stop_writer
    pause=$(awk '$1 == "ok" && $3 > most { most = $3 } END { print most }' writes)
    echo "to $1 with $size: $(grep -c ^ok writes) writes, longest $pause s"
    prints 1 '' grep ^error writes
    runs_version "$1"
    eventually has_all_rows
    ((${pause%.*} < PAUSE_LIMIT))
    grep -q 'which receives all writes' upgrade.log
    if grep -q 'at a quiet time' upgrade.log; then apply >&2; fi
    is_settled
}

install_cluster() {
    mkdir upgrade
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    [[ $CLIENT == *.200* ]] || use_haproxy
    apply
    create_tables
    on "$(primary)" -d 'Other one' -c 'create table "Odd name" (id int primary key); insert into "Odd name" values (1)'
} >&2

create_tables() {
    (umask 077 && echo "*:*:*:shop:$(hacluster output postgres.shop.password)" >pgpass)
    sql 'create table orders (id bigserial primary key, note text);
        create table counters as select generate_series(0, 3) as id, 0 as total;
        create table ballast (id bigserial primary key, filler text) with (fillfactor = 10)'
    : >acknowledged
} >&2

refusals() {
    set_version 17
    prints 1 'set wal_level = "logical"' hacluster upgrade --online --check
    prints 1 'no key for replication: public.counters' hacluster upgrade --online --check
    sql 'alter table counters add primary key (id)'
    set_version 15
    sed -i 's/^wal_level.*/wal_level = "logical"/' "$HACLUSTER_FILE"
    apply
    set_version 17
    hacluster upgrade --online --check
} >&2

# kill_upgrade_when COMMAND...: kills hacluster as soon as the command succeeds.
kill_upgrade_when() {
    local run deadline=$((SECONDS + 240))
    hacluster upgrade --confirm shop "$method" >&2 &
    run=$!
    until "$@" 2>/dev/null; do
        kill -0 $run
        ((SECONDS < deadline))
        sleep 0.05
    done
    kill -KILL $run
    wait $run || :
}

has_no_slots() { [[ $(on "$(primary)" -c "select count(*) from pg_replication_slots where slot_name ~ '^hacluster'") == 0 ]]; }

interrupted_copy() {
    local method=--online
    kill_upgrade_when test -e "$(lab root "$(primary)")/var/lib/postgresql/17/.hacluster-upgrade/old/PG_VERSION"
    eventually has_no_slots
    runs_version 15
}

# grow_to MEGABYTES: a low fill factor gives the files their size at a tenth of the WAL.
grow_to() {
    local missing
    missing=$(($1 - $(sql "select pg_database_size('shop') >> 20")))
    sql "insert into ballast (filler) select repeat(md5(n::text), 22) from generate_series(1, $missing * 128) n"
}

mark() {
    sql "update orders set note = '$1' where id = 1"
    date -u +%FT%T.%6NZ >"$1.time"
    sleep 1
    sql "update orders set note = 'later' where id = 1"
}

upgrade_online() {
    eventually hacluster backup now >&2
    start_writer && stop_writer
    mark before
    switch_under_load 17
    mark after
    [[ $(sql "select count(*) > 0 from pg_stats where tablename = 'orders'") == t ]]
    [[ $(on "$(replica)" -d 'Other one' -c 'table "Odd name"') == 1 ]]
    prints 0 'online upgrade' hacluster status
    prints 0 'already runs' hacluster upgrade --online
}

restore_both_sides() {
    local side node
    node=$(replica)
    for side in before:15 after:17; do
        hacluster restore "$(<"${side%:*}.time")" --clone --on "$node"
        prints 0 "${side%:*}|${side#*:}." on "$node" -p 5442 -d shop -c "select note, current_setting('server_version') from orders where id = 1"
    done
    lab enter "$node" systemctl stop postgres-beside
} >&2

go_back() { switch_under_load 15; }

# hacluster dies right after the switch, so the replica must follow by itself.
interrupted_switch() {
    local method=--online
    set_version 17
    start_writer
    kill_upgrade_when grep -q 'bin_dir: .*/17/' "$(lab root "$(primary)")/etc/patroni/config.yml"
    eventually runs_version 17
    upgrade --online
    stop_writer
    eventually has_all_rows
    is_settled
}

schema_change() {
    sql 'create table later (id int)'
    sql 'update later set id = 1'
    set_version 15
    prints 1 'lacks the later changes to public.later in shop' hacluster upgrade --online --confirm shop
    set_version 17
    prints 1 'hacluster upgrade --discard' hacluster apply --allow-destroy --auto-approve
    discard
    prints 1 '' lab enter node1 test -e /var/lib/postgresql/15/shop
    is_settled
}

# The extensions are updated only once no copy depends on their versions.
discard() { upgrade --discard && has_no_slots && hacluster apply --auto-approve >&2; }

failover() {
    local lost
    lost=$(primary)
    lab kill "$lost"
    eventually sql "update orders set note = 'failover' where id = 1"
    lab boot "$lost"
    eventually has_all_rows
    is_settled
} >&2

restore_old_version() {
    prints 1 'set version = 15' hacluster restore "$(<before.time)" --confirm shop
    set_version 15
    hacluster restore "$(<before.time)" --confirm shop
    apply
    hacluster backup now --full
    runs_version 15
    [[ $(sql 'select note from orders where id = 1') == before ]]
    sql 'select id from orders' >acknowledged
    is_settled
} >&2

upgrade_with_links() {
    local method=--link node inode
    node=$(primary)
    inode=$(lab enter "$node" stat -c %i "/var/lib/postgresql/15/shop/$(sql "select pg_relation_filepath('orders')")")
    hacluster exec -- rm -rf /var/lib/postgresql/17/shop
    set_version 17
    kill_upgrade_when is_converting "$(lab root "$node")"
    prints 0 'An earlier upgrade was interrupted' hacluster upgrade --link --confirm shop
    runs_version 17
    eventually has_all_rows
    [[ $(lab enter "$node" stat -c %i "/var/lib/postgresql/17/shop/$(sql "select pg_relation_filepath('orders')")") == "$inode" ]]
    hacluster backup now --full
    is_settled
} >&2

is_converting() { [[ ! -e $1/var/lib/postgresql/15/shop/postmaster.pid && -e $1/var/lib/postgresql/17/.hacluster-upgrade ]]; }

# Without a VIP, the pools reach the primary through HAProxy. Commits also wait for the replica.
use_haproxy() {
    sed -i '/^\[vip\]/,/^$/d; s/^preset .*/&\nsynchronous_mode_strict = true/; s/^\[pgbouncer\]/[haproxy]\n\n&/' \
        "$HACLUSTER_FILE"
}

with_haproxy() { install_cluster; }

# Release 0.3.0 makes the copy, and the next phase finishes its upgrade.
started_by_release() {
    local method=--online
    PATH=$PWD/released:$PATH kill_upgrade_when grep -q replicating "$(lab root "$(primary)")/var/lib/hacluster/upgrade/state.json"
    eventually prints 0 'receives all writes' hacluster status
}

through_haproxy() {
    switch_under_load 17
    switch_under_load 15
}

one_gigabyte() {
    grow_to 1024
    switch_under_load 17
    switch_under_load 15
    discard
}

five_gigabytes() {
    grow_to 5120
    switch_under_load 17
}

run_phases "$@"
