# shellcheck shell=bash disable=SC2016,SC2154
# The phases of scenario.sh in which members leave and return.

# Writes more than wal_keep_size, and lets the primary remove what no slot retains.
write_segments() {
    sql_on "$1" "$(printf 'insert into rows default values; select pg_switch_wal();%.0s' {1..24})" >/dev/null
    eventually on "$1" '! ls /var/lib/postgresql/*/cold/pg_wal/archive_status | grep ready'
    sql_on "$1" 'checkpoint; insert into rows default values; checkpoint'
}

patroni_setting() { on nas "patronictl edit-config --force -q -s $1"; }
has_left() { [[ $(on nas 'patronictl list') != *"$1"* ]]; }

# The short member_slots_ttl stands for a long absence.
stay_away() {
    patroni_setting member_slots_ttl=1
    lab kill "$1"
    eventually has_left "$1"
    sleep 12
    write_segments "$(primary)"
    patroni_setting member_slots_ttl=null
}

# The first member is a replica. The second is the primary, which needs a rewind and a new timeline. The repository
# returns last, so each member first replays what its own pg_wal offers, which must not include the WAL that a rewind discards.
rejoin_from_archive() {
    local node
    for node in "$(replica)" "$(primary)"; do
        stay_away "$node"
        on nas 'systemctl stop pgbackrest'
        lab boot "$node"
        eventually prints 0 'has already been removed' on "$node" 'journalctl -b -u patroni'
        on nas 'systemctl start pgbackrest'
        is_healthy
        eventually has_all_rows
        prints 0 'restored log file' on "$node" 'journalctl -b -u patroni'
    done
}

# Patroni tries to archive each waiting segment of a former primary before it starts PostgreSQL.
rejoin_with_waiting_wal() {
    local node
    node=$(primary)
    on nas 'systemctl stop pgbackrest'
    sql_on "$node" "$(printf 'insert into rows default values; select pg_switch_wal();%.0s' {1..6})" >/dev/null
    lab kill "$node"
    eventually sql 'insert into rows default values'
    lab boot "$node"
    eventually prints 0 3 sql 'select count(*) from pg_stat_replication'
    prints 0 'Failed to archive WAL segment' on "$node" 'journalctl -b -u patroni'
    on nas 'systemctl start pgbackrest'
    is_healthy
    eventually has_all_rows
}

# The replica has replayed a commit that the next primary lacks, which its control file does not show.
diverged_replica() {
    make_primary node1
    for host in node2 nas; do on $host 'nft add table inet drill "{ chain in { type filter hook input priority 0; ip saddr 192.168.15.101 tcp sport 5432 drop; }; }"'; done
    sql 'insert into rows default values'
    sleep 1
    lab kill node1 node3
    for host in node2 nas; do on $host 'nft delete table inet drill'; done
    eventually sql 'insert into rows select from generate_series(1, 5)'
    lab boot node1 node3
    is_healthy
    eventually has_all_rows
}

lose_slot() {
    sql_on "$1" "alter system set max_slot_wal_keep_size = '32MB'; select pg_reload_conf()"
    on "$2" 'systemctl stop patroni'
    reports "patroni.service on $2 is inactive; run"
    write_segments "$1"
    prints 0 lost sql_on "$1" 'select wal_status from pg_replication_slots'
    sql_on "$1" 'alter system reset max_slot_wal_keep_size; select pg_reload_conf()'
    on "$2" 'systemctl start patroni'
}

rejoin_without_archive() {
    local leader node
    sed -i '/^\[backup\]/a enabled = false' cluster.toml
    apply
    leader=$(primary) node=$(replica)
    stay_away "$node"
    lab boot "$node"
    is_healthy
    lose_slot "$leader" "$node"
    eventually reports 'the primary has removed WAL'
    follow reinit
    is_healthy
    eventually prints 0 reserved sql_on "$leader" "select wal_status from pg_replication_slots where slot_name = '$node'"
    eventually has_all_rows
}

# The NAS has two members, which return from the snapshot together.
old_etcd_data() {
    local node
    for node in "$(replica)" nas; do
        on "$node" 'units=$(systemctl list-units -q --plain "etcd-patroni@*" | cut -d " " -f 1); cd /var/lib
            systemctl stop $units; cp -a etcd-patroni etcd-old; systemctl start $units; sleep 8; etcdctl put /drill 1
            systemctl stop $units; rm -r etcd-patroni; mv etcd-old etcd-patroni; systemctl start --no-block $units'
        eventually prints 0 tocommit on "$node" 'journalctl --since -20s -u "etcd-patroni@*"'
        sleep 3
        apply
        is_healthy
    done
    is_converged
}

timeline_of() { sql_on "$1" 'select substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)'; }

# In every other round, the new primary can reach neither the replicas nor the repository, so only etcd knows its timeline.
short_lived_primaries() {
    local round node watcher time rows seen=() rounds=${ROUNDS:-10}
    for ((round = 0; round < rounds; round++)); do
        node=$(replica)
        sql 'insert into rows default values'
        # Patroni switches only to a voter.
        eventually prints 0 quorum sql_on "$(primary)" "select sync_state from pg_stat_replication where application_name = '$node'"
        lab enter "$node" python3 - "$((round % 2))" <"$here/await_promotion.py" >promoted &
        watcher=$!
        sleep 1
        on nas "timeout 20 patronictl switchover --force --candidate $node" >&2 &
        wait "$watcher"
        lab kill "$node"
        eventually sql 'insert into rows default values'
        seen+=("$(<promoted)" "$(timeline_of "$(primary)")")
        echo "timelines: ${seen[*]}"
        [[ -z $(printf '%s\n' "${seen[@]}" | sort | uniq -d) ]]
        lab boot "$node"
        is_healthy
        eventually has_all_rows
    done
    rows=$(sql 'select count(*) from rows') time=$(date -u +%FT%T.%6NZ)
    sql 'delete from rows'
    hacluster restore "$time" --confirm cold
    is_healthy
    [[ $(sql 'select count(*) from rows') == "$rows" ]]
    eventually has_all_rows
    echo "$rounds new primaries killed; restored across ${#seen[@]} distinct timelines" >&3
}

duplicate_partial_file() {
    on "$(primary)" 'cd /var/lib/postgresql/17/cold
        segment=pg_wal/$(runuser -u postgres -- psql -XAtc "select pg_walfile_name(pg_current_wal_lsn() - 1)")
        for byte in a b; do
            cp -p $segment $segment.partial; printf $byte | dd of=$segment.partial bs=1 seek=16777215 conv=notrunc status=none
            runuser -u postgres -- touch pg_wal/archive_status/${segment#*/}.partial.ready
            timeout 20 runuser -u postgres -- /etc/pgbackrest/archive-push cold $segment.partial
            rm -f pg_wal/archive_status/${segment#*/}.partial.* /var/spool/pgbackrest/archive/cold/out/*.partial.ok
        done; rm $segment.partial'
}

# Queues an archived segment again, with the padding that a standby has after an interrupted transfer.
other_padding() {
    local node segment wal=/var/lib/postgresql/17/cold/pg_wal
    node=$(primary)
    sql 'insert into rows default values'
    segment=$(sql_on "$node" 'select pg_walfile_name(pg_switch_wal())')
    eventually on "$node" "test -e $wal/archive_status/$segment.done"
    on "$node" "cd $wal; printf old | dd of=$segment bs=1 seek=16777000 conv=notrunc status=none
        rm -f /var/spool/pgbackrest/archive/cold/out/$segment.ok
        mv archive_status/$segment.done archive_status/$segment.ready"
    hacluster backup now
    eventually on "$node" "test ! -e $wal/archive_status/$segment.ready"
    on "$node" "grep '$segment.*different checksum' /var/log/pgbackrest/cold-archive-push-async.log"
    is_healthy
}

start_writers() {
    rm -f stop
    /usr/bin/python3 "$here/writers.py" "$@" >writers.json &
    writers=$!
    sleep 3
}

# stop_writers FILTER: requires that the writers' summary satisfies the filter.
stop_writers() {
    touch stop
    wait "$writers"
    cat writers.json
    jq -e "$1" writers.json
}

timeouts() { hacluster output postgres.app.app.libpq_url | sed 's/.*?//' | tr '&' ' ' || echo keepalives_idle=3 keepalives_interval=2; }

# interrupt_primary NODE FAULT REPAIR
interrupt_primary() {
    local since successor
    make_primary "$1"
    start_writers "$TARGET $(timeouts)" "$TARGET $(timeouts) port=6432"
    eval "$2"
    eventually sql 'insert into rows default values'
    sleep 15
    since=$(date +%s)
    eval "$3"
    is_healthy
    successor=$(primary)
    prints 1 '' on "$successor" "journalctl -q -u keepalived --since @$since | grep 'Entering BACKUP'"
    stop_writers '.timelines == 2 and .late == 0'
}

become_asynchronous() {
    sed -i '/^\[postgres\]/a synchronous = false' cluster.toml
    apply
    eventually prints 0 'async async async' sql_on "$(primary)" "select string_agg(sync_state, ' ') from pg_stat_replication"
}

frozen_primaries() {
    local node began
    began=$(date -u +%FT%TZ)
    for node in node3 node2 node1 nas; do interrupt_primary "$node" "lab pause $node" "lab resume $node"; done
    has_incident "$began" '.cause == "frozen"'
    prints 1 '' has_incident "$began" '.cause == "unknown"'
    echo 'each member frozen as the primary, and no commit acknowledged after its successor was promoted' >&3
}

isolated_primary() {
    local node
    node=$(primary)
    interrupt_primary "$node" "lab isolate $node; sleep 20" 'lab isolate off'
    echo "an isolated primary acknowledged $(jq .lost writers.json) commits that were lost" >&3
}

# A client that connects to the node's own address still reaches it without the VIP.
stalled_patroni() {
    local node
    node=$(primary)
    start_writers "$TARGET $(timeouts)" "$TARGET host=$(on "$node" "getent hosts $node | grep -o '^192[0-9.]*'")"
    on "$node" 'systemctl kill --kill-whom=main -s STOP patroni'
    sleep 45
    stop_writers '.timelines == 2 and .overlap < 5'
    is_healthy
    echo "with a stalled Patroni, two primaries overlapped for $(jq .overlap writers.json) s" >&3
}
