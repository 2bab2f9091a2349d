# shellcheck shell=sh
# shellcheck disable=SC2154 # hac_enter and hac_desk of enter.sh set hac_name, hac_to and hac_new
# Writes files atomically and backs up their previous content.

# hac_trim: deletes the oldest backups so that ten runs remain, including the current run. Run names
# start with a timestamp, so they sort by age.
hac_trim() {
    for hac_old in "$HAC_STATE"/previous/*/; do
        [ -d "$hac_old" ] && printf '%s\n' "$hac_old"
    done | sort | head -n -9 | while read -r hac_old; do
        rm -rf -- "$hac_old"
    done
}

# hac_keep PATH: backs up the previous content, once per run, and records it for rollback. Call
# hac_enter first.
hac_keep() {
    hac_kept=
    if [ -f "$hac_name" ] || [ -L "$hac_name" ]; then
        hac_kept=$HAC_STATE/previous/${HAC_RUN:-manual}$1
        hac_copy "$hac_name" "$hac_kept" || return 1
    fi
    hac_note "$1" "$hac_kept"
}

hac_copy() {
    [ -e "$2" ] && return 0
    [ -d "$HAC_STATE/previous/${HAC_RUN:-manual}" ] || hac_trim
    mkdir -p "$HAC_STATE/previous" && chmod 0700 "$HAC_STATE/previous" && mkdir -p "${2%/*}" || return 1
    # Fail if another process has replaced the file with a directory in the meantime.
    cp -a "$1" "$2.part" && { [ ! -d "$2.part" ] || [ -L "$2.part" ]; } && mv -fT "$2.part" "$2" && return 0
    rm -rf "$2.part"
    return 1
}

# hac_put PATH MODE OWNER GROUP [VALIDATE] <content: writes a temporary file next to PATH with the
# final owner and mode, syncs and validates it, renames it, and syncs the directory. A temporary
# file from a killed run has the same name and is overwritten.
hac_put() (
    hac_enter "$1" || exit 1
    { hac_desk && hac_fill "$@" && hac_status=0; } || hac_status=$?
    [ "$hac_status" -lt 2 ] || hac_why "$1" >&2
    [ "$hac_status" = 0 ] || hac_cancel_pending
    hac_tidy && exit "$hac_status"
)

# hac_put_comments PATH MODE OWNER GROUP [VALIDATE] <content: like hac_put, for a change to only comments.
# Records the earlier times of the file and its directory, so that a unit still counts as having read them.
hac_put_comments() {
    hac_file_time=$(hac_change_times "$1" -maxdepth 0 | tail -n 1)
    hac_dir_time=$(hac_change_times "$(dirname "$1")" -maxdepth 0 | tail -n 1)
    hac_put "$@" || return
    hac_record=$HAC_STATE/comment-changes
    {
        # A lost entry causes only a needless restart.
        [ ! -e "$hac_record" ] || tail -n 5000 "$hac_record"
        hac_change_times "$1" -maxdepth 0 | sed "s/^/${hac_file_time%% *} /"
        hac_change_times "$(dirname "$1")" -maxdepth 0 | sed "s/^/${hac_dir_time%% *} /"
    } >"$hac_record.new"
    sync "$hac_record.new" && mv -fT "$hac_record.new" "$hac_record"
}

# hac_block PATH <lines: writes the lines between two markers and preserves the rest of the file.
# The block goes at the top, for formats in which the first value wins. Empty input removes the
# block and its markers.
# shellcheck disable=SC2153 # HAC_TMP is the batch's temporary directory
hac_block() {
    cat >"$HAC_TMP/lines" || return 1
    {
        [ ! -s "$HAC_TMP/lines" ] || { echo '# BEGIN hacluster' && cat "$HAC_TMP/lines" && echo '# END hacluster'; }
        [ ! -e "$1" ] || awk '$0 == "# BEGIN hacluster" { own = 1 } !own; $0 == "# END hacluster" { own = 0 }
            END { exit own }' "$1"
    } >"$HAC_TMP/whole" || return 1
    # shellcheck disable=SC2046 # the output must split into mode, owner and group
    hac_put "$1" $(stat -c '%a %U %G' "$1" 2>/dev/null || echo 0644 root root) <"$HAC_TMP/whole"
}

# hac_drop PATH: backs up and removes a file or symbolic link.
hac_drop() (
    [ -d "${1%/*}/" ] || exit 0
    hac_enter "$1" && hac_keep "$1" && rm -f -- "./$hac_to" && sync .
)

# hac_fill: writes, validates and renames the file. Returns 1 if the content or the target is
# rejected, and 2 if the write fails.
hac_fill() {
    # `install` keeps the new file private until its owner and mode are set, and takes one process
    # instead of four.
    install -m "$2" -o "$3" -g "$4" /dev/stdin "$hac_new" || return 2
    sync "$hac_new" || return 2
    if [ -n "${5:-}" ]; then
        # Pass the path as an argument because it may contain spaces.
        # shellcheck disable=SC2016
        hac_check=$(printf '%s' "$5" | sed 's|%s|"$1"|g')
        (cd / && exec sh -c "$hac_check" sh "$hac_shown") >&2 || {
            echo "the validation command rejected the new content: $5" >&2
            return 1
        }
    fi
    if [ -d "$hac_name" ] && [ ! -L "$hac_name" ]; then
        echo "$1 is a directory and was not replaced: move or remove it first" >&2
        return 1
    fi
    hac_coming "$1" && mv -fT "$hac_new" "$hac_name" || return 2
}

# hac_coming PATH: backs up the file before a write, and requests a daemon-reload for a unit file.
hac_coming() {
    hac_keep "$1" || return 1
    case $1 in
    /etc/systemd/system/*) mkdir -p "$HAC_RUNTIME" && : >"$HAC_RUNTIME/reload" ;;
    esac
}

# hac_why PATH: prints the likely reason why a write failed. Call hac_enter first.
hac_why() {
    hac_said="$1 was not written and is unchanged"
    for hac_in in "${hac_name%/*}" "$HAC_STATE"; do
        hac_mount=$(df -P "$hac_in" 2>/dev/null | sed -n '2s/.*% //p')
        hac_room=$(df -P -k "$hac_in" 2>/dev/null | sed -n '2s/.* \([0-9][0-9]*\)  *[0-9-]*% .*/\1/p')
        hac_inodes=$(df -P -i "$hac_in" 2>/dev/null | sed -n '2s/.* \([0-9][0-9]*\)  *[0-9-]*% .*/\1/p')
        hac_bits=$(cd -P "$hac_in" && lsattr -d . "./$hac_to" 2>/dev/null | sed 's/ .*//')
        if [ "${hac_room:-1}" -lt 4 ]; then
            echo "$hac_said: the file system on $hac_mount is full ($hac_room KiB free); free up space on it"
        elif [ "${hac_inodes:-1}" = 0 ] && [ "$(df -P -i "$hac_in" | sed -n '2s/[^ ]*  *\([0-9][0-9]*\).*/\1/p')" != 0 ]; then
            echo "$hac_said: the file system on $hac_mount has no free inodes; remove files from it"
        elif [ "$(id -u)" = 0 ] && [ ! -w "$hac_in" ]; then
            echo "$hac_said: the file system on $hac_mount is read-only; check dmesg for the cause, then remount it"
        else
            case $hac_bits in
            *[ai]*) echo "$hac_said: the file or its directory is immutable; check with lsattr and clear the flag with chattr -i" ;;
            *) continue ;;
            esac
        fi
        return
    done
    echo "$hac_said"
}
