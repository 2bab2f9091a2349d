# shellcheck shell=sh
# Queries the status of Patroni members. These read-only requests need no password.

# patroni_owing CA URL...: prints one line per running member, with the reasons for its pending
# restart. Other members are skipped, because they load their settings when they start.
patroni_owing() {
    patroni_ca=$1
    shift
    for patroni_url in "$@"; do
        patroni_says=$(curl -qs -m 3 --cacert "$patroni_ca" "$patroni_url" | grep '"state": *"running"') || continue
        patroni_says=$(printf '%s\n' "$patroni_says" | sed -n 's/.*"pending_restart": *true\(.*\)"patroni": .*/\1/p')
        printf '%s %s\n' "$patroni_url" "$patroni_says"
    done
}

# patroni_owes CA URL...: succeeds if any of the members has a pending restart.
patroni_owes() { patroni_owing "$@" | grep -q ' .'; }

# patroni_members CA URL: prints the members' API URLs. Each member supplies its own, and the URLs
# become curl arguments, so anything other than a plain URL is dropped.
patroni_members() {
    curl -qs -m 3 --cacert "$1" "$2/cluster" |
        grep -oE '"api_url": *"https?://[][A-Za-z0-9._:/-]*"' | cut -d '"' -f 4
}

# patroni_taken SECONDS CA BEFORE URL...: waits until every member's pending restart differs from
# BEFORE. Each member loads the configuration independently, once per loop.
patroni_taken() {
    patroni_until=$(($(date +%s) + $1)) patroni_authority=$2 patroni_before=$3
    shift 3
    while [ "$(date +%s)" -lt "$patroni_until" ]; do
        patroni_after=$(patroni_owing "$patroni_authority" "$@")
        printf '%s\n%s\n' "$patroni_before" "$patroni_after" | sort | uniq -d | grep -q . || return 0
        sleep 0.3
    done
}

# patroni_runs SECONDS CA URL: waits until PostgreSQL runs as the primary or a streaming replica.
patroni_runs() {
    patroni_until=$(($(date +%s) + $1))
    while :; do
        patroni_says=$(curl -qs -m 3 --cacert "$2" "$3/patroni")
        case $patroni_says in
        *'"state": "running"'*'"replication_state": "streaming"'*) return 0 ;;
        *'"state": "running"'*'"role": "primary"'* | *'"state": "running"'*'"role": "master"'*) return 0 ;;
        esac
        [ "$(date +%s)" -lt "$patroni_until" ] || return 1
        sleep 0.5
    done
}

# patroni_has_standby SECONDS CA URL: waits until a standby streams from the primary.
patroni_has_standby() {
    patroni_until=$(($(date +%s) + $1))
    while :; do
        for patroni_url in $(patroni_members "$2" "$3"); do
            ! curl -qs -m 3 --cacert "$2" "$patroni_url" | grep -q 'state": "streaming"' || return 0
        done
        [ "$(date +%s)" -lt "$patroni_until" ] || return 1
        sleep 1
    done
}

# patroni_replays SECONDS READY PORT CA URL: succeeds if PostgreSQL finishes starting after
# Patroni's timeout. READY is the path of pg_isready, which exits with 1 during WAL replay.
patroni_replays() {
    patroni_until=$(($(date +%s) + $1))
    while :; do
        patroni_ready=0
        "$2" -q -h 127.0.0.1 -p "$3" -t 3 || patroni_ready=$?
        case $patroni_ready in
        0) break ;;
        1) [ "$(date +%s)" -lt "$patroni_until" ] || return 1 ;;
        *) return 1 ;;
        esac
        sleep 1
    done
    # PostgreSQL accepts connections, so Patroni will see it running in its next loop.
    patroni_runs 6 "$4" "$5"
}

# patroni_last_words SINCE CA URL DATA: prints PostgreSQL's errors since the Unix time SINCE, from
# the systemd journal or its log files, and then the state that Patroni reports.
patroni_last_words() {
    journalctl --sync || :
    {
        journalctl -q --no-pager -o cat _COMM=postgres --since "@$1"
        find "$4/log" -type f -newermt "@$1" -exec tail -qn 50 {} + 2>/dev/null
    } | grep -E ' (FATAL|PANIC|HINT): ' | grep -v 'administrator command' | tail -n 6 || :
    curl -qs -m 3 --cacert "$2" "$3/patroni" |
        sed -n 's/.*"state": *"\([^"]*\)".*/PostgreSQL state according to Patroni: \1/p' || :
}
