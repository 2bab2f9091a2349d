# shellcheck shell=bash
# Causes faults, and runs the first command of each alert as its notification prints it. A pending alert already
# has its text, so the steps do not wait for the notification.

# alert_text NAME: prints the annotations of the first pending or firing alert of that name.
alert_text() {
    on_prometheus /api/v1/alerts | jq -ec --arg name "$1" 'first(.data.alerts[] | select(.labels.alertname == $name)).annotations'
}

# shows NAME PATTERN: succeeds if the output of the alert's command matches the pattern. Records a failure and goes
# on, so that one run reports every runbook.
shows() {
    local text output=''
    if within 150 alert_text "$1" && text=$(alert_text "$1"); then
        output=$(timeout 120 bash -c "$(jq -r .command <<<"$text")" 2>&1 </dev/null) || :
    fi
    printf '== %s %s\n%s\n' "$1" "${text:-is not active}" "$output" >>runbooks.log
    if grep -qE "$2" <<<"$output" && [[ $text != *'<error'* && $text != *'unknown node'* ]]; then
        shown+=("$1")
    else
        not_shown+=("$1")
    fi
}

sql_on() { lab enter "$1" runuser -u postgres -- psql -Xq -c "$2" 2>/dev/null; }

# session SQL: runs the statements in a session on node1 that stays open for five minutes.
session() { lab enter node1 systemd-run -q --uid=postgres -p RuntimeMaxSec=300 sh -c "{ echo '$1'; sleep 300; } | psql -X"; }

# These alerts get a threshold that the lab exceeds, in place of a fault.
exceeded_thresholds() {
    sed -i 's|^probes .*|probes = ["http://192.168.15.1:8081/"]\
thresholds = { MemoryLow = 99, ClockSkew = 0, CertificateExpiring = 9000, ConnectionsHigh = 1, TransactionIdle = 0, SessionsBlocked = 0, Deadlocks = 0, TransactionIdWraparound = 0, ReplicationSlotRetainsWal = 0, FullBackupTooOld = 0 }|' cluster.toml
    apply
}

faults_of_nodes() {
    shows FullBackupTooOld full
    lab enter node1 sh -s <<'SH'
for name in full high inodes frozen; do mkdir -p /mnt/$name && mount -t tmpfs -o size=10m,nr_inodes=100 tmpfs /mnt/$name; done
fallocate -l 9200K /mnt/full/big
fallocate -l 8400K /mnt/high/big
seq 90 | (cd /mnt/inodes && xargs touch)
systemctl stop chrony
mkdir -p /run/systemd/system/etcd-leader.service.d
printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >/run/systemd/system/etcd-leader.service.d/fail.conf
systemctl daemon-reload
systemctl start etcd-leader 2>/dev/null || :
SH
    lab enter node2 systemctl kill --signal=STOP hacluster-pgbouncer-exporter
    sql_on node1 'CREATE TABLE IF NOT EXISTS locked AS SELECT generate_series(1, 2) AS id'
    sql_on node1 "SELECT pg_create_physical_replication_slot('forgotten', true, false)" >/dev/null
    session 'BEGIN; LOCK locked;'
    session 'SELECT pg_sleep(2); TABLE locked;'
    session 'SELECT pg_advisory_lock(1), pg_sleep(3), pg_advisory_lock(2);'
    session 'SELECT pg_advisory_lock(2), pg_sleep(3), pg_advisory_lock(1);'
    # shellcheck disable=SC2016 # expanded on the node
    lab enter node2 sh -c 'kill -STOP "$(pgrep -f "^postgres: .*startup")"'
    sql_on node1 'CREATE TABLE bulk AS SELECT generate_series(1, 100000)'
    lab enter node3 systemctl stop redis-server pgbouncer etcd-patroni@node3 patroni
    lab enter nas systemctl stop pgbackrest

    shows DiskAlmostFull '90% /mnt/full'
    lab enter node1 mount -o remount,ro /mnt/frozen
    shows DiskUsageHigh '8[0-9]% /mnt/high'
    shows InodesLow '9[0-9]% /mnt/inodes'
    shows MemoryLow 'avail Mem'
    shows ClockSkew 'node3.*[0-9]{2}:[0-9]{2}:[0-9]{2}'
    shows CertificateExpiring notAfter=
    shows UrlDown 'connection refused'
    shows MetricsMissing '"job": "pgbouncer"'
    shows ConnectionsHigh 'hacluster_metrics .*\| +[0-9]+'
    shows TransactionIdle 'idle in transaction'
    shows SessionsBlocked '\{[0-9]+\} .*TABLE locked'
    shows Deadlocks 'deadlock detected'
    shows TransactionIdWraparound 'template1 +\| +[0-9]+'
    shows ReplicationSlotRetainsWal '\| f +\| [0-9]+ [kM]B'
    shows FilesystemReadOnly 'Read-only file system'
    shows ServiceDown 'inactive \(dead\)'
    shows JobFailed 'status=1/FAILURE'
    shows RedisDown 'Stopped redis-server'
    shows PgbouncerDown 'Stopped pgbouncer'
    shows EtcdMemberDown 'Stopped etcd-patroni'
    shows PostgresDown 'Stopped patroni'
    shows ReplicationLagCritical 'node2 .*\| [0-9]+ [kM]B'
    shows BackupRepositoryDown 'cannot read the backup repository'
}

faults_of_the_cluster() {
    lab enter node1 systemctl stop keepalived redis-sentinel
    lab enter node3 systemctl stop redis-sentinel
    shows DatabaseVipDown 'no node holds the VIP'
    shows SentinelNoQuorum 'sentinel has no quorum'
    lab enter node1 systemctl stop etcd-patroni@node1
    shows EtcdNoQuorum 'etcd has no (quorum|leader)'
    lab enter node1 systemctl stop patroni redis-server
    lab enter node2 systemctl stop redis-server
    shows PostgresNoPrimary 'down +.*postgres'
    shows RedisNoPrimary 'down +.*redis'
}

# This step leaves the cluster down, so run it last.
runbooks() {
    local shown=() not_shown=()
    make_primary node1
    exceeded_thresholds
    faults_of_nodes
    faults_of_the_cluster
    report "${#shown[@]} first commands show their fault"
    ((${#not_shown[@]} == 0)) || { echo "see runbooks.log for: ${not_shown[*]}" >&2 && return 1; }
}
