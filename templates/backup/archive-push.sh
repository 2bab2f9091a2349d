#!/bin/sh
# Managed by hacluster. PostgreSQL's archive_command: `archive-push STANZA FILE`.
set -u
stanza=$1 file=$2

# A shutdown waits for the archiver, and pgBackRest waits minutes for an unreachable repository.
# WAL that is not archived within this time stays in pg_wal.
grace=15
# While this file is new, a member that starts does not wait for the repository.
failure=/run/postgresql/.archive-unreachable
# Commits may be waiting for this member to return as a standby, so the time before the shutdown counts too.
is_shutdown_overdue() {
    grep -qs '^stopping' postmaster.pid || return
    is_old postmaster.pid || is_stalled || return
    touch $failure || :
}

is_old() { [ -n "$(find "$1" ! -newermt "-$grace seconds" 2>/dev/null)" ]; }

is_stalled() {
    is_old "pg_wal/archive_status/${file##*/}.ready" &&
        [ -z "$(find pg_wal/archive_status -name '*.done' -newerct "-$grace seconds")" ]
}

# A replica marks the WAL that it receives as archived, and a rewind or a crash leaves segments without any mark. After a
# promotion, the segments that earlier primaries did not archive are therefore queued, as far as pg_wal still has them.
queue_missing_segments() {
    archived=$(timeout 30 pgbackrest --stanza="$stanza" repo-ls --recurse "archive/$stanza") || return
    # An interrupted push leaves a temporary file.
    archived=$(printf '%s\n' "$archived" | sed -n '/\.tmp$/d; s|.*/\([0-9A-F]\{24\}\)-.*|\1|p')
    [ -n "$archived" ] || return 0
    for history in pg_wal/????????.history; do :; done
    for path in pg_wal/????????????????????????; do
        case $path in "${history%.history}"*) break ;; esac
        segment=${path#*/}
        # A segment that a later timeline continues is incomplete.
        for newest in pg_wal/????????"${segment#????????}"; do :; done
        if [ "$newest" = "$path" ] && ! printf '%s\n' "$archived" | grep -qx "$segment"; then
            touch "pg_wal/archive_status/$segment.ready" && rm -f "pg_wal/archive_status/$segment.done"
        fi
    done
}

# A placeholder for a skipped timeline must not replace the history that its primary has archived.
is_archived_placeholder() {
    case $file in *.history) grep -qs '^# reserved' "$file" ;; *) false ;; esac &&
        timeout 15 pgbackrest --stanza="$stanza" --no-archive-async archive-get "${file##*/}" pg_wal/archived-history &&
        rm pg_wal/archived-history
}

# Succeeds if the segment's timeline ended in it or before it, so that recovery reads a later timeline's copy.
is_superseded() {
    segment=${file##*/}
    case $segment in *.*) return 1 ;; esac
    for history in pg_wal/????????.history; do :; done
    end=$(awk -v timeline=$((0x${segment%????????????????})) '$1 == timeline { print $2 }' "$history") && [ -n "$end" ] &&
        number=${segment#????????} &&
        [ $(((0x${number%????????} << 32) + (0x${number#????????} + 1) * $(stat -c %s "$file"))) -gt $(((0x${end%/*} << 32) + 0x${end#*/})) ]
}

records() { "/usr/lib/postgresql/$(cat PG_VERSION)/bin/pg_waldump" "$1" 2>/dev/null; }

# Copies of a segment can differ in bytes that are no records. A standby that loses its primary after a switch of
# segments has not received all the padding, and keeps the old content of a recycled file in its place.
has_only_archived_records() (
    directory=$(mktemp -d) || exit
    trap 'rm -r "$directory"' EXIT
    copy=$directory/${file##*/}
    timeout 60 pgbackrest --stanza="$stanza" --no-archive-async archive-get "${file##*/}" "$copy" &&
        [ -n "$(records "$copy" | head -n 1)" ] &&
        [ "$(records "$copy" | head -n "$(records "$file" | wc -l)" | sha256sum)" = "$(records "$file" | sha256sum)" ]
)

# Before Patroni recovers or rewinds a former primary, it runs this command for every waiting segment, with an absolute
# path, and continues after a failure. An unreachable repository must not delay each of them.
push_for_patroni() {
    [ -z "$(find $failure -mmin -1 2>/dev/null)" ] || return 1
    start=$(date +%s)
    timeout --foreground 60 pgbackrest --stanza="$stanza" --io-timeout=5 --no-archive-async archive-push "$file" && return
    # A quick failure concerns only this segment.
    [ $(($(date +%s) - start)) -lt 3 ] || touch $failure
    return 1
}

case $file in /*) push_for_patroni; exit ;; esac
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
# A former standby also has that file under its plain name, which the former primary may have filled and archived.
case $result:$file in
45:*.partial) exit 0 ;;
45:*) if is_superseded || has_only_archived_records; then exit 0; fi ;;
esac
# PostgreSQL takes a status above 125 for a crash of the command.
[ $result -eq 0 ] || exit $((result > 125 ? 1 : result))
# The repository can restart just now, as during an apply. A listing that keeps failing must not stop archiving.
case $file in *.history) for _ in 1 2 3; do queue_missing_segments && break; sleep 2; done ;; esac
exit 0
