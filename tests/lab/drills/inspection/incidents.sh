# shellcheck shell=bash disable=SC2154 # scenario.sh sets `here`
# The phases that cause an incident and check the report of `why`.

has_new_writes() { awk -v since="$1" '$3 > since + 2 { found = 1 } END { exit !found }' acks; }
wait_for_writes() { eventually has_new_writes $EPOCHSECONDS; }
cannot_write() { ! sql -c 'delete from orders where false'; }

# Sets `victim` to the primary, and starts a client.
start_incident() {
    is_healthy
    victim=$(primary)
    # The disks of the hosts count as their memory.
    lab memory 4096
    rm -f stop
    REUSE_CONNECTIONS=true STATEMENT='insert into orders values (%(id)s)' PATIENCE=3 \
        /usr/bin/python3 "$here/../../inserter.py" stop $((EPOCHSECONDS * 10000)) 6000 >acks &
    client=$!
    # Interruptions that are less than ten seconds apart form one incident.
    eventually has_new_writes $((EPOCHSECONDS + 7))
    since=$(date -u '+%F %T')
}

stop_client() {
    wait_for_writes
    touch stop
    wait "$client"
}

has_incident() { records incident why --since "$since" | expect "length == 1 and (.[0] | $1)"; }

# expect_cause CAUSE: requires one incident with that cause and the client's downtime.
expect_cause() {
    local downtime
    stop_client
    is_healthy
    downtime=$(sort -nk2 acks | awk 'NR > 1 && $2 - last > 0.8 { sum += $2 - last } { last = $2 } END { printf "%.1f", sum }')
    hacluster why --since "$since" || :
    has_incident ".cause == \"$1\" and (.downtime_seconds - $downtime | fabs) <= 2"
    printf '%s %.1f s (client %s s)\n' "$1" "$(jq '.[0].downtime_seconds' last.json)" "$downtime" >&3
}

switchover() {
    start_incident
    hacluster switchover nas --auto-approve
    expect_cause switchover
    has_incident '.promotions[0].lost_commits.transactions == 0 and (.last_change.text | contains("switchover"))'
}

hands_back() { lab sh nas 'for _ in 1 2 3 4 5; do systemctl start patroni-hand-back; done' && [[ $(primary) == node? ]]; }

hand_back() {
    start_incident
    eventually hands_back
    expect_cause hand_back
}

power_loss() {
    start_incident
    lab kill "$victim"
    wait_for_writes
    has_incident '.cause == "unknown" and (.promotions[0].lost_commits.summary | startswith("not known yet"))'
    lab boot "$victim"
    expect_cause power_loss
}

frozen_primary() {
    start_incident
    lab pause "$victim"
    wait_for_writes
    lab resume "$victim"
    expect_cause frozen
}

partition() {
    start_incident
    lab link "$victim" down
    wait_for_writes
    lab link "$victim" up
    expect_cause partition
}

quorum_loss() {
    local others
    start_incident
    others=("$(successor)" nas)
    lab kill "${others[@]}"
    eventually cannot_write
    lab boot "${others[@]}"
    expect_cause quorum_lost
}

oom_kill() {
    start_incident
    lab memory 2560
    prints 2 connection sql -c "set work_mem = '4GB'; select count(distinct repeat(n::text, 30000)) from generate_series(1, 25000) n"
    lab memory 4096
    expect_cause oom_kill
}

full_disk() {
    local node data=/var/lib/postgresql
    node=$(successor)
    lab sh "$node" "systemctl stop patroni && mkdir /run/small && mount -t tmpfs -o size=\$((\$(du -sm $data | cut -f1) + 120))m small /run/small &&
        cp -a $data/. /run/small && mount --bind /run/small $data && systemctl start patroni"
    is_healthy
    hacluster switchover "$node" --auto-approve
    start_incident
    lab sh "$node" "! head -c 1G /dev/zero >$data/filler"
    prints 2 'No space' as_superuser "$node" "select pg_logical_emit_message(false, '', ''), pg_switch_wal() from generate_series(1, 99)"
    sleep 5
    lab sh "$node" 'mount -o remount,size=2g /run/small && rm /run/small/filler'
    expect_cause disk_full
    [[ $(primary) != "$node" ]] || hacluster switchover "$(successor)" --auto-approve
    lab sh "$node" "systemctl stop patroni && umount $data && rm -r $data/17 && cp -a /run/small/. $data && umount /run/small &&
        systemctl start patroni"
}

bad_release() {
    start_incident
    echo 'command = ["sh", "-c", "exit 1"]' >>"$HACLUSTER_FILE"
    prints 1 'did not become healthy' apply
    sed -i '$d' "$HACLUSTER_FILE"
    apply
    expect_cause bad_release
}

stop_replication() { lab sh "$victim" 'pkill -STOP -f "^postgres: .*walsender"'; }

lost_commits() {
    local count directory
    for count in 7 120 1000; do
        start_incident
        stop_client
        stop_replication
        { seq -f 'insert into payments values (%g);' "$count" && echo 'begin; insert into orders values (1); rollback;'; } | sql
        lab kill "$victim"
        eventually prints 0 '<0>' sql -c "select '<' || count(*) || '>' from payments"
        lab boot "$victim"
        is_healthy
        hacluster why --since "$since" || :
        has_incident ".promotions[0].lost_commits | .transactions == $count and .wal.tables == {\"shop.public.payments\": $count}"
        directory=$(jq -r '.[0].promotions[0].lost_commits.wal.directory' last.json)
        # pg_waldump takes the first and the last file.
        prints 1 COMMIT lab sh "$victim" "/usr/lib/postgresql/17/bin/pg_waldump -r Transaction \$(ls $directory/* | sed -n '1p; \$p')"
        echo "$count of $count lost on $victim" >&3
    done
}

# The former primary no longer has the segment in which it diverged, as after a long time without replicas.
recycled_wal() {
    local segment
    start_incident
    stop_client
    stop_replication
    segment=$(as_superuser "$victim" 'select pg_walfile_name(pg_current_wal_insert_lsn())')
    as_superuser "$victim" 'set synchronous_commit = local;
        insert into payments values (1); select pg_switch_wal(); insert into payments values (2); checkpoint'
    lab sh "$victim" "mv /var/lib/postgresql/17/*/pg_wal/$segment /root"
    lab kill "$victim"
    eventually sql -c 'select 1'
    lab boot "$victim"
    eventually has_incident '.promotions[0].lost_commits | .transactions == null and (.summary | startswith("at least 1 "))'
    hacluster reinit "$victim" --auto-approve
}

# The former primary is cloned again instead of being rewound.
reinit() {
    start_incident
    stop_client
    lab sh "$victim" chmod -x /usr/local/sbin/hacluster-pg-rewind
    stop_replication
    sql -c 'set synchronous_commit = local; insert into payments values (1)'
    lab kill "$victim"
    eventually sql -c 'select 1'
    lab boot "$victim"
    # Without a rewind, PostgreSQL refuses to start once it has replayed WAL beyond the fork.
    eventually lab sh "$victim" "patronictl list | grep -E '$victim.*(running|start failed)'"
    hacluster reinit "$victim" --auto-approve
    lab sh "$victim" chmod +x /usr/local/sbin/hacluster-pg-rewind
    has_incident '.promotions[0].lost_commits.wal.transactions == 1'
}

restore() {
    start_incident
    hacluster restore "$since" --confirm shop
    expect_cause restore
}

synchronous() {
    sed -i 's/^synchronous = .*/synchronous = true/; /^\[truenas\]/a failover_priority = 0' "$HACLUSTER_FILE"
    apply
    start_incident
    stop_replication
    sleep 3
    lab kill "$victim"
    wait_for_writes
    lab boot "$victim"
    expect_cause power_loss
    has_incident '.promotions[0].lost_commits | .transactions == 0 and .wal.transactions > 0'
    [[ -z $(comm -23 <(cut -d' ' -f1 acks | sort) <(sql -c 'table orders' | sort)) ]]
}
