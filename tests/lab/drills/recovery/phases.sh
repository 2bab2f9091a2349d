# shellcheck shell=bash
# Runs in the lab's network, on a cluster with backups on nas and the table `letters`. Arguments select the
# phases to run.
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$(dirname "${BASH_SOURCE[0]}")/../scenario_helpers.sh"

MEMBERS=(node1 node2 node3 nas)
DATA=/var/lib/postgresql/17/cold

on() { lab enter "$@" </dev/null; }
as_postgres() { on "$1" env -C / runuser -u postgres -- "${@:2}"; }
sql_on() { as_postgres "$1" psql -AtXq -v ON_ERROR_STOP=1 "${@:2}"; }
sql() { sql_on "$(primary)" -c "$1"; }
is_primary() { [[ $(sql_on "$1" -c 'select pg_is_in_recovery()') == f ]]; }
are_all_streaming() { [[ $(sql "select count(*) from pg_stat_replication where state = 'streaming'") == 3 ]]; }
is_healthy() { are_all_streaming && prints 0 'cold: yes, timeline' hacluster status; }
has_letters() { [[ $(sql "select string_agg(letter, ' ' order by id) from letters") == "$1" ]]; }
labels() { as_postgres nas pgbackrest --stanza="$1" --output=json info | jq -r '.[0].backup[].label' | xargs; }

primary() {
    local member
    for member in "${MEMBERS[@]}"; do
        ! is_primary "$member" 2>/dev/null || { echo "$member" && return; }
    done
    return 1
}

promote() {
    eventually are_all_streaming
    is_primary "$1" || eventually hacluster switchover "$1"
    eventually is_primary "$1"
    eventually are_all_streaming
}

has_segment() { [[ $(as_postgres "$1" pgbackrest --stanza=cold repo-ls --recurse archive/cold) == *"/$2-"* ]]; }

# archives MEMBER: promotes the member, and requires a segment that it has written in the repository.
archives() {
    promote "$1"
    sql "truncate letters; insert into letters (letter) values ('$1')"
    eventually has_segment "$1" "$(sql 'select pg_walfile_name(pg_switch_wal())')"
}

# recovers MEMBER: takes a backup of that primary, and restores it there in every way.
recovers() {
    local point=on-$1-$SECONDS copy
    hacluster backup now
    prints 0 'was restored and read' on "$1" /etc/pgbackrest/test cluster
    sql "select pg_create_restore_point('$point')"
    sql 'drop table letters'
    hacluster restore "$point" --clone --on "$1" >clone.txt
    copy=$(grep 'DATABASE TABLE' clone.txt)
    copy=${copy//TABLE/letters}
    bash -c "${copy//DATABASE/postgres}" </dev/null
    has_letters "$1"
    bash -c "$(grep 'systemctl stop' clone.txt)"
    sql "insert into letters (letter) values ('removed')"
    prints 0 'took a new backup' hacluster restore "$point" --on "$1" --confirm cold
    is_primary "$1"
    has_letters "$1"
    eventually is_healthy
}

# use_repository LINE...: replaces the settings in [backup].
use_repository() {
    local settings
    settings=$(printf '%s\\n' "$@" 'test = "yearly"')
    sed -i "/^\[backup\]/,/^\$/c [backup]\n$settings" cluster.toml
}

# check_members MEMBER...: every member must archive, and the given ones must also recover.
check_members() {
    local member
    eventually hacluster backup list
    for member in "${MEMBERS[@]}"; do
        archives "$member"
        [[ " $* " != *" $member "* ]] || recovers "$member"
    done
}

with_backup_host() {
    use_repository 'host = "nas"'
    apply
    check_members "${MEMBERS[@]}"
    [[ $(on nas journalctl -u pgbackrest) != *'access denied'* ]]
}

# With the other repository types, only the NAS and the TimescaleDB node have a configuration of their own.
with_bucket() {
    use_repository 'repository = "s3"'
    apply
    check_members node1 nas
}

with_sftp() {
    local member
    on nas sh -c 'useradd -m -p "*" pgbackup && install -d -o pgbackup /srv/sftp ~pgbackup/.ssh'
    sed -i 's/^hardened .*/hardened = false/' cluster.toml
    apply
    hacluster exec --on nas -- systemctl reload ssh
    use_repository 'repository = "sftp"' 'host = "nas"' 'path = "/srv/sftp"'
    prints 1 'authorize this key' apply
    for member in "${MEMBERS[@]}"; do
        on "$member" cat /etc/pgbackrest/id_ed25519.pub
    done | lab enter nas tee /home/pgbackup/.ssh/authorized_keys
    apply
    check_members node1 nas
}

stopped_repository() {
    local began
    promote node1
    on nas systemctl stop pgbackrest
    promote node2
    began=$SECONDS
    prints 2 'node2, the primary of cold' hacluster backup list
    ((SECONDS - began < 30 * ${HACLUSTER_LAB_SLOWER:-1}))
    hacluster --json backup list >list.json || :
    jq -se 'map(select(.type == "backups"))[0].ranges | length > 0 and all(.state == "ancestor")' list.json
    on nas systemctl start pgbackrest
    eventually prints 0 ' current' hacluster backup list
    eventually is_healthy
}

# create_table MEMBER PORT: creates the table `fragile`, and prints the path of its file.
create_table() {
    sql_on "$1" -p "$2" -c 'create table fragile as select generate_series(1, 1000) as id' -c 'vacuum freeze fragile' \
        -c checkpoint -c "select pg_relation_filepath('fragile')"
}
overwrite() { on "$1" sh -c "printf 12345678 | dd of=$2 bs=1 seek=4000 conv=notrunc status=none"; }

# metric MEMBER STANZA DIRECTORY: prints the gauge of damaged backups from the collector.
metric() {
    on "$1" env STANZAS="{\"$2\": \"$3\"}" sh -c 'cd /usr/local/lib/hacluster/[0-9a-f]*/ && python3 -m hacluster_node.collectors.backup' | grep '^hacluster_backup_damaged'
}

# Runs `backup expire` 40 days from now. Without a network, the program cannot notice that the clocks differ.
expire_later() { on nas unshare -n env -C / runuser -u postgres -- faketime -f +40d /etc/pgbackrest/backup expire; }

damaged_page() {
    local file good relation='table public.fragile in database postgres'
    on nas sh -c 'apt-get -qq update && apt-get -qq install faketime'
    file=$(create_table "$(primary)" 5432)
    hacluster backup now --full
    good=$(labels cold)
    prints 0 '{stanza="cold"} 0' metric "$(primary)" cold $DATA
    overwrite "$(primary)" "$DATA/$file"
    prints 1 "$relation" hacluster backup now --full
    prints 1 "$relation" hacluster backup now
    prints 2 "$relation" hacluster backup list
    prints 2 "$relation" hacluster status
    prints 2 "page checksum errors in $file" hacluster backup verify
    prints 0 '{stanza="cold"} 1' metric "$(primary)" cold $DATA
    expire_later
    [[ $(labels cold) == *"${good##* }"* ]]
}

repaired_page() {
    local program=/usr/lib/postgresql/17/bin/pg_basebackup before
    hacluster restore latest --confirm cold
    [[ $(sql 'select sum(id) from fragile') == 500500 ]]
    hacluster backup now --full
    prints 0 '{stanza="cold"} 0' metric "$(primary)" cold $DATA
    promote node2
    eventually is_healthy
    before=$(labels cold)
    prints 0 "${before%% *}" expire_later
    [[ $(labels cold) == "${before##* }" ]]

    on node3 mount --bind /bin/false $program
    prints 1 'node3 did not start with a new copy' hacluster reinit node3 --auto-approve
    on node3 umount $program
    eventually are_all_streaming
    hacluster reinit node3 --auto-approve
    [[ $(sql_on node3 -c 'select sum(id) from fragile') == 500500 ]]
}

damaged_timescaledb() {
    local data=/var/lib/postgresql/17/timescaledb good
    good=$(labels cold-timescaledb)
    overwrite node1 "$data/$(create_table node1 5433)"
    prints 1 'table public.fragile in database postgres' hacluster backup now --full
    prints 2 'the newest backup of cold-timescaledb' hacluster status
    prints 0 '{stanza="cold-timescaledb"} 1' metric node1 cold-timescaledb $data
    expire_later
    [[ $(labels cold-timescaledb) == *"${good##* }"* ]]
}

# A replica that has lost its connection to hacluster starts by itself while the restoring node is slow.
member_starts_during_switch() {
    local restore status=0 delay=/run/systemd/system/patroni.service.d
    promote node2
    sql "insert into letters (letter) values ('A'); select pg_create_restore_point('early')"
    on node2 sh -c "mkdir -p $delay && printf '%s\n' '[Service]' TimeoutStopSec=300 \
        'ExecStopPost=+sh -c \"touch /run/held; while test -e /run/held; do sleep 1; done\"' >$delay/hold.conf"
    on node2 systemctl daemon-reload
    hacluster restore latest --on node2 --confirm cold >restore.txt 2>&1 &
    restore=$!
    eventually on node2 test -e /run/held
    on node3 systemctl start patroni
    eventually is_primary node3
    sql "insert into letters (letter) values ('B')"
    on node2 sh -c "rm $delay/hold.conf && systemctl daemon-reload && rm /run/held"
    wait $restore || status=$?
    prints 0 'abandoned, because node3 is running' cat restore.txt
    ((status == 1))
    eventually is_healthy
    has_letters 'A B'
}

interrupted_discard() {
    local kept
    hacluster restore latest --on node2 --confirm cold
    kept=$(on node2 sh -c "ls -d $DATA.before-*")
    # A mount point cannot be deleted.
    on node2 mount -t tmpfs none "$kept/pg_serial"
    prints 1 busy hacluster restore --discard --confirm cold
    on node2 sh -c "umount $DATA.*before-*/pg_serial"
    prints 1 'nothing to undo' hacluster restore --undo --confirm cold
    prints 0 'deleted node2:' hacluster restore --discard --confirm cold
    on node2 sh -c "! ls -d $DATA.*"
}

run_phases "$@"
