# shellcheck shell=bash disable=SC2016
# Makes mistakes on the cluster that `init` writes, and recovers from them. Arguments select the phases.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/mistakes/measure.sh
source "$HERE/measure.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2
GUIDE=$HERE/../../../../docs/guides/mistakes.md

on() { lab enter "$1" sh -ec "cd /; $2"; }
sql() { hacluster psql -- -XAtq -v ON_ERROR_STOP=1 shop "${@/#/--command=}"; }
through() { DRILL_CLIENT=1 psql -XAtqw -v ON_ERROR_STOP=1 "$1" -c "$2"; }
shop_url() { grep -F "/shop?"; }
is() { [[ $2 == "$1" ]] || { echo "expected '$1', got '$2'" && return 1; }; }
has() { tr -s ' \n' ' ' <"$1" | grep -E -e "$2" >/dev/null || { cat "$1" && echo "missing: $2" && return 1; }; }
mistake() { sql "begin; $1; select txid_current(); commit"; }
has_base_copy() { { hacluster status || :; } | grep 'base copy.*ready' >/dev/null; }
checksum() { sql "select md5(string_agg(o::text, '' order by id)) from orders o where id <= 10000"; }

# as_printed COMMAND [OLD NEW]: runs a command of the guide, with a value in place of its example.
as_printed() {
    grep -qxF -e "$1" "$GUIDE" || { echo "the guide lacks: $1" && return 1; }
    eval "${1/"${2-}"/${3-}}"
}

download() {
    "$HERE/../real_apps/supply" >supply
    lab packages xfsprogs
}

# A container has no loop devices of its own.
init() {
    local node
    lab kill nas
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    for node in node1 node2 node3; do
        { echo 'c /dev/loop-control 0600 - - - 10:237' && seq 0 31 | sed 's|.*|b /dev/loop& 0600 - - - 7:&|'; } |
            lab enter $node sh -c 'cat >/etc/tmpfiles.d/loop.conf && systemd-tmpfiles --create loop.conf'
    done
    hacluster init "$@" --name cold --accept-new
}

install_application() {
    init 192.168.15.10{1,2,3}
    lab memory 4096
    cat "$HERE/tables.toml" >>new/cluster.toml
    cp -r "$HERE/shop" new/
    cp "$HERE"/../app_operations/source/{Dockerfile,migrate.py} new/shop/
    hacluster apply --auto-approve --no-diff --target docker
    on node1 'docker import - lab/base:1' <"$(<supply)/base.tar"
    apply
    hacluster backup now
}

# round SOURCE: undoes a deletion and makes a branch. SOURCE is "backup" if both must report the slow path.
round() {
    local before xid url later
    before=$(checksum)
    xid=$(mistake 'delete from customers where id <= 300')
    later=$(sql 'insert into orders (customer) values (999) returning id')
    hacluster undo --list --table orders --since '5 minutes ago' >list.log
    has list.log "$xid [^;]* shop orders: 3000 deleted"
    hacluster undo "$xid" --auto-approve >undo.log 2>&1 || { cat undo.log && return 1; }
    is "$before" "$(checksum)"
    url=$(hacluster branch create round 2>branch.log | shop_url) || { cat branch.log && return 1; }
    is 1 "$(through "$url" "with gone as (delete from orders where id = $later returning 1) select count(*) from gone")"
    is 1 "$(sql "select count(*) from orders where id = $later")"
    is "$([[ $1 == backup ]] && echo 2 || echo 0)" "$(cat undo.log branch.log | grep -c 'restored a backup' || :)"
    hacluster branch delete round
}

without_base_copy() { round backup; }

enable_base_copy() {
    printf '\n[branches]\nhosts = ["node2"]\nsize  = "2GB"\n' >>new/cluster.toml
    apply
    eventually has_base_copy
    is_converged
    round base
}

guide() {
    local before xid time command
    before=$(checksum)
    xid=$(mistake 'delete from customers where id between 701 and 900')
    as_printed 'hacluster undo --list'
    as_printed 'hacluster undo 748 --sql >undo.sql' 748 "$xid"
    sql "insert into customers (email) values ('701@planted.example')"
    prints 1 'id=701 (another row has its value' as_printed 'hacluster undo 748' 748 "$xid"
    as_printed 'hacluster undo 748 --skip-conflicts' 748 "$xid -y" >undo.log
    has undo.log '2189 rows inserted.*11 skipped'
    prints 1 'has already undone' hacluster undo "$xid" -y
    eval "$(grep -o 'hacluster undo [0-9]*' undo.log) -y"
    sql "delete from customers where email = '701@planted.example'"
    hacluster psql shop <undo.sql >/dev/null
    is "$before" "$(checksum)"

    xid=$(mistake 'drop table orders')
    prints 0 dropped hacluster undo --list
    command=$(refusal 'branch create' hacluster undo "$xid")
    time=${command##* }
    is "hacluster branch create before --at $time" "$command"
    as_printed 'hacluster branch create before --at 2026-12-20T09:08:43Z' 2026-12-20T09:08:43Z "$time" 2>branch.log
    eval "$(grep -F dump-table branch.log | sed 's/DATABASE/shop/g; s/TABLE/orders/g')"
    is "$before" "$(checksum)"
    prints 0 '(1 row)' as_printed "hacluster psql --branch before shop -c 'select count(*) from orders'"
    prints 0 'before on node2' hacluster status
    prints 1 'already has the branch' hacluster branch create before
    prints 0 before as_printed 'hacluster branch list'
    as_printed 'hacluster branch delete before'
}

isolation() {
    local url production
    eventually has_base_copy
    production="host=192.168.15.200 user=shop dbname=shop password=$(hacluster secrets get postgres-shop)"
    sql 'create extension dblink'
    url=$(as_printed 'hacluster branch create pr-17 --expires 3d' 3d 1m | shop_url)
    is 1 "$(sql "select one from dblink('$production', 'select 1') t (one int)")"
    prints 1 'Operation not permitted' through "$url" "select one from dblink('$production', 'select 1') t (one int)"
    prints 2 'authentication failed' through "${url/:????????????????????????????????@/:$(hacluster secrets get postgres-shop)@}" 'select'
    prints 2 'rejects connection' through "${url/shop:/postgres:}" 'select'
    is 'off 0' "$(through "$url" "select current_setting('archive_mode') || ' ' || count(*) from pg_stat_replication")"
    is 2 "$(sql 'select count(*) from pg_stat_replication')"
    sql 'drop extension dblink'
    eventually prints 0 'no branches' hacluster branch list
}

masking() {
    local url
    url=$(as_printed 'hacluster branch create demo --mask' | shop_url)
    is '1000|0' "$(through "$url" "select count(*), count(*) filter (where email ~ 'planted') from customers")"
    prints 2 'no pg_hba.conf entry' through "${url/shop\?/postgres?}" 'select'
    hacluster branch delete demo
    sql 'alter table customers add phone text'
    prints 1 customers.phone hacluster branch create demo --mask
    sql 'alter table customers drop phone'
    prints 0 'no branches' hacluster branch list
}

release_check() {
    local before
    before=$(checksum)
    echo 'alter table orders alter total type bigint; create index on customers (lower(email));' >new/shop/migrations/2.sql
    as_printed 'hacluster app deploy shop --check' >check.log
    cat check.log
    has check.log 'orders .* rewritten AccessExclusiveLock.*customers .* - ShareLock.*new image .* is healthy.*current image .* is healthy'
    echo 'alter table orders drop note;' >new/shop/migrations/2.sql
    sed -i 's/"total, note"/"total"/' new/shop/server.py
    if hacluster app deploy shop --check >check.log 2>&1; then return 1; fi
    cat check.log
    has check.log 'new image .* is healthy.*current image .* is unhealthy.*column "note" does not exist.*rollback would not work'
    echo 'no SQL' >new/shop/migrations/2.sql
    prints 1 'syntax error' hacluster app deploy shop --check
    rm new/shop/migrations/2.sql
    sed -i 's/^HTTPServer.*/raise SystemExit(1)/' new/shop/server.py
    prints 1 'SSH is unreachable' hacluster app deploy shop --check
    cp "$HERE/shop/server.py" new/shop/
    prints 0 'SSH is reachable' on node1 'journalctl -g "SSH is"'
    is "$before" "$(checksum)"
    is 1.sql "$(sql 'table migrations')"
    is 1 "$(on node1 'docker ps --all --quiet' | wc -l)"
    prints 0 'no branches' hacluster branch list
    is_converged
}

primary() { sql 'copy (select) to program $$hostname >/tmp/name$$' "select trim(e'\n' from pg_read_file('/tmp/name'))"; }
is_healthy() { hacluster status >/dev/null; }

# The mistake is on one timeline, and the undo on the next.
after_failover() {
    local before xid old
    before=$(checksum)
    [[ $(primary) == node2 ]] || hacluster switchover node2
    eventually is_healthy
    xid=$(mistake 'update orders set total = 0')
    old=$(primary)
    lab kill "$old"
    eventually sql 'insert into orders (customer) values (999)'
    lab boot "$old"
    eventually is_healthy
    eventually has_base_copy
    prints 0 Undone hacluster undo "$xid" -y
    is "$before" "$(checksum)"
    round base
}

branch_node_down() {
    lab kill node2
    eventually sql 'insert into orders (customer) values (999)'
    round backup
    lab boot node2
    eventually is_healthy
}

after_restore() {
    local time xid
    time=$(date -u +%FT%T.%6NZ)
    xid=$(mistake "delete from orders where id > 5000")
    sql 'checkpoint' 'select pg_switch_wal()'
    eventually has_base_copy
    hacluster restore "$time" --confirm cold
    apply
    eventually has_base_copy
    prints 1 '' hacluster undo "$xid" -y
    round base
}

full_disk() {
    local url
    eventually has_base_copy
    url=$(hacluster branch create large | shop_url)
    if through "$url" "create table filler as select n, repeat(md5(n::text), 30) from generate_series(1, 4000000) n"; then return 1; fi
    sql 'insert into orders (customer) values (999)'
    hacluster status
    hacluster branch delete large || prints 0 'no branches' hacluster branch list
    eventually has_base_copy
    round base
}

removal() {
    hacluster branch create last
    sed -i '/^\[branches\]/,$d' new/cluster.toml
    apply
    on node2 'test ! -e /var/lib/postgresql/branches.xfs && ! mountpoint -q /var/lib/postgresql/branches'
    is_converged
    round backup
}

run_phases "$@"
