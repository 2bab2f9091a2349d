#!/bin/sh
# Managed by hacluster. PostgreSQL's restore_command: `patroni-restore-wal STANZA FILE PATH`.
#
# PostgreSQL also runs this command during a promotion, which must not wait for the repository. It therefore fails at
# once, unless the checker has found that another member leads and this one does not stream. The checker lists the
# leader's timelines with their end positions, which excludes the WAL that a former primary has archived too late.
stanza=$1 file=$2 path=$3
permit=/run/hacluster-checker/archive-permit
failure=/run/postgresql/.archive-unreachable

is_permitted() {
    read -r written && read -r now _ </proc/uptime && [ $((${now%.*} - written)) -lt 30 ] || return
    # PostgreSQL tries the archive before its own files and the primary, so a dead repository must not delay each file.
    [ -z "$(find $failure -mmin -1 2>/dev/null)" ] || return
    timeline=$((0x$(printf %.8s "$file")))
    while read -r listed end; do
        case $file in
        *.history) [ "$timeline" -gt "$listed" ] || [ -e "pg_wal/$file" ] || return 0 ;;
        *) [ "$timeline" -ne "$listed" ] || { [ "$(segment_end)" -le "$end" ]; return; } ;;
        esac
    done
    return 1
}

segment_end() {
    set -- pg_wal/????????????????????????
    number=${file#????????}
    echo $(((0x${number%????????} << 32) + (0x${number#????????} + 1) * $(stat -c %s "$1")))
}

# pg_rewind leaves the discarded WAL in the segment in which the timelines fork. If the primary has already removed its
# version of that segment, PostgreSQL would replay the discarded one instead of waiting for the archive.
remove_discarded_segments() {
    [ ! -e "pg_wal/$file" ] || return
    timeline=$((0x$(printf %.8s "$file")))
    for older in pg_wal/????????"${file#????????}"; do
        if [ -e "$older" ] && [ $((0x$(printf %.8s "${older#*/}"))) -lt "$timeline" ] && must_reach_timeline; then
            rm "$older"
        fi
    done
}

# A member that has not been rewound still needs its own segment, for its recovery or for a later rewind.
must_reach_timeline() {
    control=$(LC_ALL=C "/usr/lib/postgresql/$(cat PG_VERSION)/bin/pg_controldata" .) &&
        [ "$(printf '%s\n' "$control" | sed -n 's/^Min recovery ending loc.s timeline: *//p')" -ge "$timeline" ]
}

[ "$path" != pg_wal/RECOVERYXLOG ] || remove_discarded_segments
case $path in
pg_wal/RECOVERY*) [ -e $permit ] && is_permitted <$permit || exit 1 ;;
*) ;; # pg_rewind reads this member's own WAL.
esac
timeout --foreground 60 pgbackrest --stanza="$stanza" --io-timeout=10 --no-archive-async archive-get "$file" "$path" && exit
# Status 1 means that the archive lacks the file. PostgreSQL would stop at a status above 125.
[ $? = 1 ] || touch $failure
exit 1
