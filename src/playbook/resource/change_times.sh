# shellcheck shell=sh

# hac_change_times FIND-ARGUMENT...: prints "TIME PATH" for the mtime and the ctime of each file, newest
# last. Both count, because a restored file keeps its old mtime. The time of a change to only comments is
# replaced with the time before it, which hac_put_comments records as "BEFORE TIME PATH".
hac_change_times() {
    find -H "$@" -printf '%T@ %p\n%C@ %p\n' | awk -v record="${HAC_STATE:-/var/lib/hacluster}/comment-changes" '
        BEGIN { while ((getline <record) > 0) before[substr($0, length($1) + 2)] = $1 }
        { print ($0 in before) ? before[$0] substr($0, length($1) + 1) : $0 }' | sort -n
}
