# shellcheck shell=sh
# run_sql STATEMENTS BLOCKER_QUERY PSQL...: runs the statements, and repeats them for as long as they give way to
# another transaction. From the second attempt on, a second session finds that transaction.
run_sql() {
    statements=$1 blocker_query=$2 blocker='' began=$(date +%s)
    found=${HAC_TMP:-/run}/hacluster-blocker
    shift 2
    until error=$(printf %s "$statements" | "$@" 2>&1 >/dev/null); do
        case $error in
        *'due to lock timeout'* | *'deadlock detected'* | *'tuple concurrently'*) ;;
        *) printf '%s\n' "$error" >&2 && return 1 ;;
        esac
        if [ -n "$blocker" ]; then
            wait
            [ ! -s "$found" ] || blocker=$(cat "$found")
            printf '%s waits PostgreSQL a lock is held by %s\n' "${hac_nonce:-}" "$blocker"
        fi
        if [ $(($(date +%s) - began)) -ge 240 ]; then
            echo "gave up after 240 s, because a lock is held by $blocker; apply again once it has ended" >&2
            return 1
        fi
        blocker=${blocker:-another transaction}
        sleep 2
        printf %s "$blocker_query" | "$@" >"$found" 2>/dev/null &
    done
    [ -z "$blocker" ] || printf '%s free PostgreSQL %s\n' "${hac_nonce:-}" $(($(date +%s) - began))
}
