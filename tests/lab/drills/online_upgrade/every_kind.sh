# shellcheck shell=bash disable=SC2016,SC2154 # scenario.sh sets `here`
# The phases that take a database with every kind of object through each method, on a cluster that `init` has written.

kinds() { on "$(primary)" -v ON_ERROR_STOP=1 -d kinds "$@"; }

# init_cluster ADDRESS...: the inventory continues with standard input.
init_cluster() {
    mkdir -p .ssh upgrade
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init "$@" --name shop --accept-new </dev/null
    sed -i 's/"app"/"shop"/; s/^\[postgres\]/&\nversion = 17\nparameters.wal_level = "logical"/; s/^\[pgbouncer\]/&\npool_mode = "transaction"/' "$HACLUSTER_FILE"
    {
        # OpenSSH ignores HOME.
        printf '[ssh]\nkey = "%s/.ssh/id_ed25519"\n' "$PWD"
        printf '%s\n' '[[postgres.database]]' 'name = "kinds"'
        cat
    } >>"$HACLUSTER_FILE"
}

load_objects() {
    apply
    create_tables
    sql 'alter table counters add primary key (id)'
    kinds <"$here/../../../playbooks/data/every_kind.sql"
}

# Prints the schema, the rows, the statistics, the slots and the subscriptions, in the same form for every version.
describe_objects() {
    lab enter "$(primary)" runuser -u postgres -- env -C / "/usr/lib/postgresql/$1/bin/pg_dump" kinds |
        grep -Ev '^(--|$|\\(un)?restrict )|hacluster_upgrade_' | LC_ALL=C sort
    kinds -c "select tablename, attname, inherited, n_distinct from pg_stats where schemaname ~ 'public|Sales' order by 1, 2, 3" \
        -c 'select statistics_name, n_distinct from pg_stats_ext' \
        -c "select slot_name, plugin from pg_replication_slots where database = 'kinds' and slot_name !~ '^hacluster'" \
        -c 'select subname, subenabled, srrelid::regclass, srsubstate from pg_subscription s join pg_subscription_rel on srsubid = s.oid'
}

is_unchanged() { describe_objects "$1" | diff objects - >&2; }

# there_and_back OLD NEW
there_and_back() {
    describe_objects "$2" >objects
    switch_under_load "$2"
    is_unchanged "$2"
    set_version "$1"
    kinds -c 'create publication later' -c "select pg_replication_origin_create('later')" >&2
    prints 2 'lacks the later changes to publications in kinds' hacluster status
    prints 1 'cannot keep these replication origins: later' upgrade --online
    kinds -c "select pg_replication_origin_drop('later')" >&2
    prints 1 'lacks the later changes to publications in kinds' upgrade --online
    kinds -c 'drop publication later' -c "update customers set name = 'Renamed' where id = 1" -c "select nextval('tickets')" >&2
    set_version "$2"
    lab enter "$(primary)" systemctl stop hacluster-upgrade
    prints 2 'receives no writes' hacluster status
    prints 0 'which receives all writes' hacluster upgrade --online
    describe_objects "$2" >objects
    switch_under_load "$1"
    is_unchanged "$2"
    discard
}

install_15() {
    local node
    for node in node1 node2 nas; do supply_old_extensions $node; done
    lab kill node3
    init_cluster 192.168.15.10{1,2} --nas 192.168.15.50 <<'END'
extensions = ["postgis", "pg_cron"]
[monitoring]
hosts   = ["node2"]
disable = ["CpuBusy"]
END
    set_version 15
    # Fast failover requires PostgreSQL 17.
    sed -i '/^fast_failover/d' "$HACLUSTER_FILE"
    load_objects
    kinds -c "create table places (id int primary key, at geometry); insert into places values (1, 'POINT(1 2)')" \
        -c "create index on places using gist (at); select cron.schedule('leap', '0 0 29 2 *', 'select 1'); analyze"
} >&2

lossy_objects() {
    local method
    set_version 17
    kinds -c "create subscription prices connection '' publication p with (connect = false, slot_name = none)" \
        -c 'set allow_in_place_tablespaces = on' -c "create tablespace fast location ''"
    for method in --check --link --online; do
        prints 1 'run DROP SUBSCRIPTION' hacluster upgrade $method
    done
    prints 1 'cannot keep these tablespaces: fast' upgrade --link
    kinds -c 'drop subscription prices' -c 'drop tablespace fast'
    # A container has no encrypted devices, so this node only has the file that marks one.
    lab enter node1 sh -c 'mkdir -p /etc/hacluster-encryption /srv/plain && mount -t tmpfs tmpfs /srv/plain && touch /etc/hacluster-encryption/settings'
    sed -i 's|^version = 17|&\ndata = "/srv/plain/17/data"|' "$HACLUSTER_FILE"
    prints 1 'is not on the encrypted volume' hacluster upgrade --check
    sed -i '/^data = /d' "$HACLUSTER_FILE"
    lab enter node1 rm -r /etc/hacluster-encryption
} >&2

failover_during_copy() {
    local lost run
    lost=$(primary)
    hacluster upgrade --online --check
    [[ $(hacluster status) != *'was updated'* ]]
    upgrade --online &
    run=$!
    eventually test -e "$(lab root "$lost")/var/lib/postgresql/17/.hacluster-upgrade/old/PG_VERSION"
    lab kill "$lost"
    eventually sql 'update counters set total = total'
    lab boot "$lost"
    if wait $run; then false; fi
    eventually prints 0 unfinished hacluster status
    discard
    [[ $(kinds -c 'select pubname from pg_publication') == feed ]]
    [[ $(primary) == nas ]] || hacluster switchover nas --auto-approve
    eventually prints 0 nas primary
    eventually hacluster status
} >&2

online_from_15() { there_and_back 15 17; }

copy_from_15() {
    kinds -c "select lo_from_bytea(4711, 'large')"
    describe_objects 17 >objects
    set_version 17
    upgrade
    eventually is_unchanged 17
    [[ $(kinds -c 'select count(*) from pg_available_extensions where name ~ $$^(postgis|pg_cron)$$ and installed_version = default_version') == 2 ]]
    is_settled
} >&2

install_17() {
    lab kill nas
    init_cluster 192.168.15.10{1,2,3} <<'END'
extensions = ["timescaledb"]
END
    load_objects
    kinds -c 'create table readings (at timestamptz, sensor serial references customers, primary key (at, sensor))' \
        -c "select create_hypertable('readings', 'at', 'sensor', 2)" \
        -c "insert into readings select generate_series('2020-01-01'::timestamptz, '2020-02-01', '1 day')"
} >&2

restore_tables() {
    local command table rows
    eventually hacluster backup now
    hacluster restore latest --clone >clone.txt
    command=$(grep 'TABLE.sql' clone.txt)
    for table in readings animals; do
        rows=$(kinds -c "select count(*), count(distinct tableoid) from $table")
        kinds -c "drop table $table cascade"
        sh -c "$(sed "s/TABLE/$table/g; s/DATABASE/kinds/g" <<<"$command")"
        [[ $(kinds -c "select count(*), count(distinct tableoid) from $table") == "$rows" ]]
    done
    sh -c "$(grep 'systemctl stop' clone.txt)"
} >&2

# No build of TimescaleDB for PostgreSQL 18 is available to the lab.
remove_timescaledb() {
    local node
    set_version 18
    prints 1 'TimescaleDB creates tables that are not replicated' upgrade --online
    set_version 17
    kinds -c 'drop table readings' -c 'drop extension timescaledb' -c analyze
    sed -i '/^extensions/d' "$HACLUSTER_FILE"
    hacluster apply --auto-approve --no-diff --allow-destroy
    for node in $(members); do supply_postgres_18 "$node"; done
} >&2

# PostgreSQL 17.12 gives new columns an option that the older release 18.6 rejects.
clear_column_versions() {
    for database in postgres shop kinds; do
        on "$(primary)" -d $database -c "update pg_attribute set attoptions = null where attoptions::text ~ 'pg_attver'"
    done
}

online_from_17() {
    clear_column_versions
    there_and_back 17 18
}

# The publisher is a separate server on node3.
add_replication() {
    local table='create table prices (id int primary key)'
    lab enter node3 sh -ec 'cd /usr/lib/postgresql/17/bin && runuser -u postgres -- ./initdb -NA trust /var/tmp/prices
        echo "host all all 192.168.15.0/24 trust" >>/var/tmp/prices/pg_hba.conf
        systemd-run -q --uid=postgres -p Type=notify ./postgres -D /var/tmp/prices -ip 5600 --wal_level=logical' >/dev/null
    on node3 -p 5600 -c "$table; insert into prices values (1); create publication prices for table prices"
    sed -i 's/^\[firewall\]/&\nallow = [{ port = 5600 }]/' "$HACLUSTER_FILE"
    printf '%s\n' '[[postgres.slot]]' 'name = "changes"' 'type = "logical"' 'database = "kinds"' 'plugin = "test_decoding"' >>"$HACLUSTER_FILE"
    apply
    kinds -c "$table" -c "create subscription prices connection 'host=192.168.15.103 port=5600 dbname=postgres' publication prices"
    eventually prints 0 'prices|r' describe_objects 18
    eventually prints 0 'changes|' describe_objects 18
} >&2

link_from_17() {
    # Patroni restarts the replicas to copy the slot.
    for node in $(members); do eventually prints 0 changes on "$node" -c 'select slot_name from pg_replication_slots'; done
    clear_column_versions
    kinds -c analyze
    lab enter "$(primary)" systemd-run -q --collect --uid=postgres /usr/lib/postgresql/17/bin/pg_recvlogical -nd kinds -S changes -F 1 -s 1 --start -f /tmp/changes
    describe_objects 18 >objects
    set_version 18
    prints 1 'or use `hacluster upgrade --link`' upgrade --online
    upgrade --link
    runs_version 18
    eventually is_unchanged 18
    on node3 -p 5600 -c 'insert into prices values (2)'
    eventually prints 0 'id[integer]:2' kinds -c "select data from pg_logical_slot_peek_changes('changes', null, null)"
    has_all_rows
    is_settled
} >&2
