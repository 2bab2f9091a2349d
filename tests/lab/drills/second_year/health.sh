# shellcheck shell=bash disable=SC2016,SC2154
# The phases of scenario.sh in which a fault leaves the running sessions intact.

old_time_zone_names() {
    local zone
    for zone in Asia/Calcutta Europe/Kiev US/Eastern; do PGTZ=$zone prints 0 "$zone" sql 'show timezone'; done
    # The kernel's settings make the server end the session of a dead client within two minutes.
    prints 0 60 sql 'show tcp_keepalives_idle'
    psql -wXc 'select 1' "$(hacluster output postgres.app.app.libpq_url | sed 's/app:[^@]*@/app@/')"
}

bounded_logs() {
    sql 'select 1' port=6432
    on_all '! grep "login attempt" /var/log/postgresql/pgbouncer.log'
    on_all 'systemctl -q is-active logrotate.timer; rules=$(logrotate -d /etc/logrotate.conf 2>&1)
        for log in $(find /var/log -mindepth 2 -name "*.log"); do echo "$rules" | grep -q "considering log $log"; done'
}

renamed_interface() {
    local node=node2
    make_primary node1
    on $node 'sed -i "s/^Name=host0/Name=host0 lan0/" /etc/systemd/network/*.network; networkctl reload
        ip link set host0 down; ip link set host0 name lan0 up; systemctl restart keepalived || :'
    eventually reports 'its interface host0 no longer exists'
    prints 1 "cannot switch over to $node" hacluster switchover $node --auto-approve
    # The member declines even if Patroni chooses it.
    eventually prints 0 streaming status ".members[] | select(.host == \"$node\").state"
    on $node 'rm -f /run/hacluster/switchover'
    on nas "patronictl switchover --force --candidate $node" || :
    eventually sql 'insert into rows default values'
    prints 0 'leaving the promotion to another member' on $node 'journalctl -u patroni'
    apply
    is_healthy
    make_primary $node
    sql 'insert into rows default values' port=6432
}

unmounted_backups() {
    on nas 'mv /srv/backups /srv/disk; mkdir /srv/backups; echo "/srv/disk /srv/backups none bind,nofail" >>/etc/fstab'
    reports '/srv/backups on nas is listed in /etc/fstab'
    prints 1 /etc/fstab apply
    [[ -z $(on nas 'ls /srv/backups') ]]
    follow mount
    is_healthy
}

changed_replication_password() {
    local leader
    leader=$(primary)
    sql_on "$leader" "alter role replicator password 'other'"
    prints 2 system-roles hacluster drift-check
    reports 'password authentication failed for user "replicator"'
    sql_on "$leader" 'select pg_terminate_backend(pid) from pg_stat_replication'
    eventually prints 0 'no replica' status .failover_blocker
    apply
    is_healthy
}

pgbackrest_as_root() {
    on nas 'rm -rf /tmp/pgbackrest'
    hacluster exec --on nas -- pgbackrest --stanza=cold --dry-run expire
    timeout 90 hacluster backup now
    on nas 'chown root: /var/spool/pgbackrest'
    prints 1 'Permission denied' timeout 60 hacluster backup now
    follow chown
    on nas 'systemd-run -q --uid=postgres flock /var/spool/pgbackrest/cold-backup-1.lock sleep 12'
    hacluster backup now
    is_healthy
}

# An unattended upgrade must replace the running server, which refuses clients of another version.
updated_pgbackrest() {
    on nas 'before=$(systemctl show -P MainPID pgbackrest); apt-get -qq install --reinstall pgbackrest
        test "$(systemctl show -P MainPID pgbackrest)" != "$before"'
    is_healthy
}

expire() { /usr/bin/python3 "$here/sweep.py" expire "$@"; }
has_incident() { { hacluster --json why --since "$1" || :; } | jq -se "map(select(.type == \"incident\")) | any($2) or (map(.summary) | debug | false)"; }

expired_server_certificate() {
    local leader since
    leader=$(primary) since=$(date -u +%FT%TZ)
    expire "$leader" /etc/patroni/tls/pg.crt /etc/pgbouncer/server.crt
    on "$leader" 'systemctl reload pgbouncer; runuser -u postgres -- psql -Xc "select pg_reload_conf()"'
    reports 'new clients cannot connect to PostgreSQL: SSL error'
    prints 0 down status .state
    eventually has_incident "$since" '.cause == "clients_refused" and .downtime_seconds > 3 and any(.evidence[]; .kind == "pooler_refused")'
    apply
    is_healthy
    sql 'select 1' port=6432
}

all_certificates_expire() {
    local host
    for host in "${HOSTS[@]}"; do expire "$host"; done
    lab kill
    lab boot
    sleep 20
    reports 'certificates of node1 expired on'
    apply
    sql 'insert into rows default values' port=6432
    is_healthy
    is_converged
    on_all 'for file in /etc/hacluster/pki/*.crt /etc/patroni/tls/*.crt /etc/pg*/*.crt; do
        openssl x509 -noout -checkend $((9 * 365 * 86400)) -in $file >/dev/null; done'
}

exhausted_connections() {
    local since holder
    since=$(date -u +%FT%TZ)
    /usr/bin/python3 "$here/hold_sessions.py" "$TARGET application_name=leaky" &
    holder=$!
    eventually prints 2 'connection slots' sql 'select 1'
    reports "belong to the user app (application 'leaky')"
    prints 0 'app/leaky has' remedy connections
    eventually has_incident "$since" '.summary | contains("connection slots")'
    kill "$holder"
    is_healthy
}

# After a power cut, the timers start their missed runs at boot, while the other hosts are still down.
missed_schedules() {
    boot_after_schedules nas 'node1 node2 node3'
    boot_after_schedules 'node1 node2 node3' nas
}

# shellcheck disable=SC2086
boot_after_schedules() {
    local before
    before=$(hacluster backup list | grep -c ' full ')
    on_all 'touch -d "8 days ago" /var/lib/systemd/timers/stamp-*; sync'
    lab kill
    lab boot $1
    sleep 15
    lab boot $2
    eventually sql 'insert into rows default values'
    eventually on_all '! systemctl list-jobs | grep -E "pgbackrest|hacluster"'
    on_all '! systemctl --failed --no-legend | grep .'
    (($(hacluster backup list | grep -c ' full ') > before))
    is_healthy
}

remedy() { { hacluster --json forecast || :; } | jq -r "select(.kind == \"$1\").remedy"; }

column_with_a_view() {
    local advice
    sql "create table items (id serial); create view listing as table items; select setval('items_id_seq', 2100000000)"
    advice=$(remedy sequence)
    [[ $advice == *'(view public.listing)'* ]]
    sql 'drop view listing'
    eval "$(cut -d '`' -f 2 <<<"$advice")"
    [[ -z $(remedy sequence) ]]
}

etcd_alarm() {
    local node since command
    node=$(replica) since=$(date -u +%FT%TZ)
    on "$node" "file=/etc/hacluster/etcd-$node.env; echo ETCD_QUOTA_BACKEND_BYTES=16384 >>\$file; systemctl restart etcd-patroni@$node
        ! etcdctl put /drill 1; sed -i '\$d' \$file; systemctl restart etcd-patroni@$node"
    eventually prints 2 NOSPACE hacluster status
    prints 2 'impossible: etcd has the alarm NOSPACE' hacluster status
    status '.problems[]' | grep -o '`etcdctl [^`]*`' | tr -d '`' >commands
    while read -r command; do on "$node" "$command" </dev/null; done <commands
    is_healthy
    has_incident "$since" '(.summary | contains("alarm NOSPACE")) and (.is_ongoing | not)'
}
