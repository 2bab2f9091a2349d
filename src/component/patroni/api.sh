# shellcheck shell=sh
# What members of Patroni's cluster say of themselves. Reading needs no password.

# patroni_owing CA URL...: what each member waits to restart for, a line a member that
# runs: one that does not takes its settings along when it starts, and cannot tell.
patroni_owing() {
    patroni_ca=$1
    shift
    for patroni_url in "$@"; do
        patroni_says=$(curl -qs -m 3 --cacert "$patroni_ca" "$patroni_url" | grep '"state": *"running"') || continue
        patroni_says=$(printf '%s\n' "$patroni_says" | sed -n 's/.*"pending_restart": *true\(.*\)"patroni": .*/\1/p')
        printf '%s %s\n' "$patroni_url" "$patroni_says"
    done
}

# patroni_owes CA URL...: one of them waits to restart.
patroni_owes() { patroni_owing "$@" | grep -q ' .'; }

# patroni_members CA URL: where the members answer. Each says so itself, and the others
# make words of it for curl: nothing but an address counts.
patroni_members() {
    curl -qs -m 3 --cacert "$1" "$2/cluster" |
        grep -oE '"api_url": *"https?://[][A-Za-z0-9._:/-]*"' | cut -d '"' -f 4
}

# patroni_taken SECONDS CA BEFORE URL...: waits until no member owes the same as
# BEFORE. Members look at the configuration once a loop, and take it over alone.
patroni_taken() {
    patroni_until=$(($(date +%s) + $1)) patroni_authority=$2 patroni_before=$3
    shift 3
    while [ "$(date +%s)" -lt "$patroni_until" ]; do
        patroni_after=$(patroni_owing "$patroni_authority" "$@")
        printf '%s\n%s\n' "$patroni_before" "$patroni_after" | sort | uniq -d | grep -q . || return 0
        sleep 0.3
    done
}

# patroni_runs SECONDS CA URL: waits until PostgreSQL there runs, and leads or streams.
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

# patroni_replays SECONDS READY PORT CA URL: whether PostgreSQL comes up by itself after
# Patroni stopped waiting for it. READY is pg_isready: while the log of changes is
# replayed, the server answers that it takes no logins yet (status 1).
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
    # It takes logins, so Patroni sees it in its next loop.
    patroni_runs 6 "$4" "$5"
}

# patroni_last_words SINCE CA URL DATA: why PostgreSQL does not run, as it said itself
# since that second, in the journal or a log of its own, and as what Patroni sees it.
patroni_last_words() {
    journalctl --sync || :
    {
        journalctl -q --no-pager -o cat _COMM=postgres --since "@$1"
        find "$4/log" -type f -newermt "@$1" -exec tail -qn 50 {} + 2>/dev/null
    } | grep -E ' (FATAL|PANIC|HINT): ' | grep -v 'administrator command' | tail -n 6 || :
    curl -qs -m 3 --cacert "$2" "$3/patroni" |
        sed -n 's/.*"state": *"\([^"]*\)".*/PostgreSQL state according to Patroni: \1/p' || :
}
