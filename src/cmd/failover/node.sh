# shellcheck shell=sh disable=SC2154
# The steps of `hacluster failover` that run on a node. The caller sets pg_bin, pg_data, pg_port,
# rest_port and etcd_prefix.
cd / || exit 1

query() { PGCONNECT_TIMEOUT=5 runuser -u postgres -- "$pg_bin/psql" -AtXq -p "$pg_port" -c "$1"; }
pg_ctl() { runuser -u postgres -- "$pg_bin/pg_ctl" -D "$pg_data" "$@"; }
etcd() { /usr/local/sbin/etcdctl --command-timeout=20s "$@"; }

# Prints every timeline and WAL position that the node is known to have reached, as `label: value`
# lines. After a crash, the control file can be minutes behind the WAL.
print_position() {
    [ -e "$pg_data/global/pg_control" ] || return 0
    control=$(LC_ALL=C "$pg_bin/pg_controldata" "$pg_data") || return 1
    printf '%s\n' "$control" | sed -n -E 's/^(Latest checkpoint|Minimum recovery ending) location: */lsn: /p'
    find "$pg_data/pg_wal/" -maxdepth 1 -regextype posix-extended -regex '.*/[0-9A-F]{24}' -printf 'timeline: %.8f\n' | sort -u
    query "select 'lsn: ' || case when pg_is_in_recovery()
            then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) else pg_current_wal_lsn() end
        union all select 'commit: ' || date_trunc('second', pg_last_xact_replay_timestamp())
            where pg_is_in_recovery()" 2>/dev/null || print_end_of_wal
}

# The newest WAL files can be recycled ones, in which pg_waldump finds no record.
print_end_of_wal() {
    find "$pg_data/pg_wal/" -maxdepth 1 -regextype posix-extended -regex '.*/[0-9A-F]{24}' | sort -r | while read -r file; do
        LC_ALL=C "$pg_bin/pg_waldump" "$file" 2>/dev/null | perl -ne '
            $end = hex($2) * 2**32 + hex($3) + $1 if m{^rmgr: .*?/ *(\d+), tx: *\d+, lsn: (\w+)/(\w+)};
            END { $end or exit 1; $end += -$end % 8; printf "lsn: %X/%X\n", $end >> 32, $end % 2**32 }' && break
    done || :
}

# print_open_ports ADDRESS PORT...: prints the ports that accept a connection.
print_open_ports() {
    address=$1
    shift
    for port; do
        # shellcheck disable=SC2016
        { timeout 2 bash -c ': <"/dev/tcp/$0/$1"' "$address" "$port" 2>/dev/null && echo "$port"; } &
    done
    wait
}

require_etcdctl() {
    [ -x /usr/local/sbin/etcdctl ] && return 0
    echo '/usr/local/sbin/etcdctl is missing: this release of hacluster has not been applied to the node' >&2
    return 1
}

# In maintenance mode, Patroni leaves PostgreSQL running when it stops.
stop_postgres() {
    systemctl stop patroni || return 1
    ! pg_ctl status >/dev/null 2>&1 || pg_ctl stop -m fast -t 120
}

# Makes systemd restart Patroni while PostgreSQL keeps running. A token of the old etcd cluster would
# block Patroni's requests to the new one.
discard_etcd_token() { systemctl kill --kill-who=main --signal=KILL patroni.service 2>/dev/null || :; }

# request_promotion MEMBER: makes Patroni promote the member as soon as the leader lock is free,
# regardless of its replication lag, and of the commits that only lost members have.
request_promotion() {
    lease=$(etcd lease grant 300) || return 1
    lease=${lease#lease }
    etcd put --lease="${lease%% *}" "$etcd_prefix/forced" "$1" && etcd put "$etcd_prefix/failover" "{\"member\":\"$1\"}"
}

end_strict_mode() {
    config=$(etcd get "$etcd_prefix/config" --print-value-only) || return 1
    config=$(printf '%s' "$config" | sed -E 's/("synchronous_mode_strict": *)true/\1false/')
    [ -z "$config" ] || etcd put "$etcd_prefix/config" "$config"
}

# forget_members MEMBER...: releases the keys of stopped members, instead of waiting for them to expire.
forget_members() {
    holder=$(etcd get "$etcd_prefix/leader" --print-value-only) || return 1
    for member; do
        etcd del "$etcd_prefix/members/$member" || return 1
        [ "$holder" != "$member" ] || etcd del "$etcd_prefix/leader" || return 1
    done
}

# wait_until_primary SECONDS
wait_until_primary() {
    systemctl start --no-block patroni || return 1
    deadline=$(($(date +%s) + $1))
    while [ "$(date +%s)" -lt "$deadline" ]; do
        curl -qsf --noproxy '*' -m 3 -o /dev/null --cacert /etc/patroni/tls/ca.crt "https://127.0.0.1:$rest_port/primary" &&
            [ "$(query 'select pg_is_in_recovery()' 2>/dev/null)" = f ] && return 0
        # In a standby region, the new leader stays in recovery.
        curl -qsf --noproxy '*' -m 3 -o /dev/null --cacert /etc/patroni/tls/ca.crt "https://127.0.0.1:$rest_port/standby-leader" && return 0
        sleep 0.5
    done
    echo "PostgreSQL was not promoted within $1 s:" >&2
    journalctl -q --no-pager -o cat -u patroni -n 8 >&2
    return 1
}
