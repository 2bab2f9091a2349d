#!/bin/sh
# Managed by hacluster. PostgreSQL's archive_command: `archive-push STANZA FILE`.
set -u
stanza=$1 file=$2

# A shutdown waits for the archiver, and pgBackRest waits minutes for an unreachable repository.
# WAL that is not archived within this time stays in pg_wal.
grace=15
is_shutdown_overdue() {
    grep -qs '^stopping' postmaster.pid && [ $(($(date +%s) - $(stat -c %Y postmaster.pid))) -ge $grace ]
}

# A replica marks the WAL that it receives as archived. After a promotion, the segments that the
# previous primary did not archive are therefore queued again, as far as pg_wal still has them.
queue_missing_segments() {
    archived=$(timeout 30 pgbackrest --stanza="$stanza" repo-ls --recurse "archive/$stanza") || return 0
    archived=$(printf '%s\n' "$archived" | sed -n 's|.*/\([0-9A-F]\{24\}\)-.*|\1|p')
    [ -n "$archived" ] || return 0
    for status in pg_wal/archive_status/????????????????????????.done; do
        segment=$(basename "$status" .done)
        # A segment that a later timeline continues is incomplete.
        for newest in pg_wal/????????"$(printf %s "$segment" | cut -c 9-)"; do :; done
        if [ "$newest" = "pg_wal/$segment" ] && ! printf '%s\n' "$archived" | grep -qx "$segment"; then
            mv "$status" "${status%.done}.ready"
        fi
    done
}

# A placeholder for a skipped timeline must not replace the history that its primary has archived.
is_archived_placeholder() {
    case $file in *.history) grep -qs '^# reserved' "$file" ;; *) false ;; esac &&
        timeout 15 pgbackrest --stanza="$stanza" --no-archive-async archive-get "${file##*/}" pg_wal/archived-history &&
        rm pg_wal/archived-history
}

! is_shutdown_overdue || exit 1
! is_archived_placeholder || exit 0
# The asynchronous process would push every waiting file, including a placeholder.
case $file in *.history | *.partial) set -- --no-archive-async ;; *) set -- ;; esac
pgbackrest --stanza="$stanza" "$@" archive-push "$file" &
push=$!
{
    while sleep 1 && [ -d /proc/$push ]; do
        ! is_shutdown_overdue || kill $push
    done
} >/dev/null 2>&1 &
watcher=$!
wait $push
result=$?
kill $watcher 2>/dev/null
# Two promotions can end a timeline in the same segment. Recovery reads neither copy of the incomplete file.
case $result:$file in 45:*.partial) exit 0 ;; esac
# PostgreSQL takes a status above 125 for a crash of the command.
[ $result -eq 0 ] || exit $((result > 125 ? 1 : result))
case $file in *.history) queue_missing_segments ;; esac
exit 0
