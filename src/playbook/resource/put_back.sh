# shellcheck shell=sh
# Automatic rollback of a unit's files if the unit is unhealthy after a change.

# hac_note PATH BACKUP: records how to roll back PATH for each unit listed in the variable
# hac_owing. BACKUP holds the previous content, or is an empty string if PATH did not exist. An
# earlier record is kept, because it is the last known good state.
hac_note() {
    for hac_for in ${hac_owing:-}; do
        hac_notes=$HAC_STATE/undo/$hac_for
        if [ -e "$hac_notes/kept$1" ] || [ -L "$hac_notes/kept$1" ] || [ -e "$hac_notes/none$1" ]; then
            continue
        fi
        hac_at=$hac_notes/none$1
        [ -z "$2" ] || hac_at=$hac_notes/kept$1
        mkdir -p "$HAC_STATE/undo" && chmod 0700 "$HAC_STATE/undo" && mkdir -p "${hac_at%/*}" || return 1
        if [ -n "$2" ]; then ln -P "$2" "$hac_at" || return 1; else : >"$hac_at" || return 1; fi
    done
    case " ${hac_owing:-} " in *" .guard "*) hac_durable ;; esac
}

# hac_noted NAME KIND: lists the paths recorded for NAME. KIND is `kept` for files with a backup and
# `none` for new files.
hac_noted() {
    [ ! -d "$HAC_STATE/undo/$1/$2" ] || find "$HAC_STATE/undo/$1/$2" ! -type d -printf '/%P\n'
}

# hac_return NAME: rolls back all files recorded for NAME.
# shellcheck disable=SC2154 # hac_enter and hac_desk set hac_name and hac_new
hac_return() {
    hac_noted "$1" kept | while IFS= read -r hac_path; do
        (
            hac_enter "$hac_path" && hac_desk && cp -a "$HAC_STATE/undo/$1/kept$hac_path" "$hac_new" &&
                sync "$hac_new" && mv -fT "$hac_new" "$hac_name" && hac_tidy
        ) || exit 1
        echo "restored the previous content of $hac_path"
    done || return 1
    hac_noted "$1" none | while IFS= read -r hac_path; do
        (hac_enter "$hac_path" && rm -f -- "$hac_name" && sync .) || exit 1
        echo "removed the newly created $hac_path"
    done || return 1
    case $(hac_noted "$1" kept && hac_noted "$1" none) in
    */etc/systemd/system/*) systemctl daemon-reload ;;
    esac
}

# hac_act VERB UNIT [SECONDS CHECK]: starts, restarts or reloads the unit. If it was running when
# its files changed, it must stay up and pass CHECK within SECONDS. Otherwise its previous files are
# restored and it is reloaded or restarted with them. After hac_min_healthy, a running unit is
# checked even if it has no files to restore, as after a change to a link or a package.
# shellcheck disable=SC2154 # hac_ask sets hac_answer
hac_act() {
    hac_since=$(hac_uptime) hac_ran='' hac_watched=
    hac_ask "$2"
    case $hac_answer in
    *ActiveState=active* | *ActiveState=reloading* | *ActiveState=refreshing*)
        [ ! -d "$HAC_STATE/undo/$2" ] || hac_ran=yes
        [ "${hac_min_seconds:-0}" = 0 ] || hac_watched=yes
        # The package started the unit with its default files, so `start` would have no effect.
        if [ "$1" = start ] && [ -e "$HAC_STATE/debt/$2" ]; then
            shift
            set -- restart "$@"
        fi
        ;;
    esac
    if hac_do "$@" && { [ -z "$hac_ran$hac_watched" ] || hac_well "$2" "${3:-}" "${4:-}"; }; then
        hac_paid "$2"
        return
    fi
    # The last log messages may not have reached the journal yet.
    journalctl --sync || :
    journalctl -q --no-pager -o cat -u "$2" --since "-$(($(hac_uptime) - hac_since + 1))s" -n 12 || :
    echo "$2 is unhealthy after its $1"
    [ -n "$hac_ran" ] || return 1
    hac_return "$2" || return 1
    systemctl reset-failed "$2" || :
    if hac_again "$@"; then
        hac_paid "$2"
        echo "$2 is running again with its previous files"
    else
        rm -rf "$HAC_STATE/undo/$2"
        echo "$2 is still unhealthy with its previous files: see systemctl status $2"
    fi
    return 1
}

# hac_do VERB UNIT [SECONDS CHECK]: runs systemctl, with a timeout of SECONDS + 10 if the unit was
# already running. A unit that waits for its peers could otherwise block for minutes.
hac_do() {
    if [ -n "$hac_ran" ] && [ -n "${3:-}" ]; then
        timeout "$(($3 + 10))" systemctl "$1" "$2" || return 1
    else
        systemctl "$1" "$2"
    fi
}

# hac_again VERB UNIT [SECONDS CHECK]: recovers the unit after its files are restored. After a
# failed reload, it tries another reload before a restart.
hac_again() {
    if [ "$1" = reload ] && systemctl reload "$2" && hac_well "$2" "${3:-}" "${4:-}"; then
        return
    fi
    systemctl restart "$2" && hac_well "$2" "${3:-}" "${4:-}"
}

# hac_min_healthy SECONDS: sets how long a unit must stay healthy, for the rest of the step. The
# default is 3, and 0 checks once without delay.
hac_min_healthy() { hac_min_seconds=$1 hac_looks=$((2 * $1)); }

# hac_well UNIT SECONDS CHECK: succeeds if the unit keeps its main process and passes CHECK for the
# minimum healthy time. A failing CHECK is retried for up to SECONDS.
hac_well() {
    hac_end=$(($(hac_uptime) + ${2:-10})) hac_times=0 hac_pause=0.5
    [ "${hac_looks:=6}" != 0 ] || hac_pause=0
    hac_pid=$(systemctl show -p MainPID --value "$1")
    while [ "$hac_times" = 0 ] || [ "$hac_times" -lt "$hac_looks" ]; do
        sleep "$hac_pause"
        hac_pause=0.5
        systemctl is-active -q "$1" && [ "$(systemctl show -p MainPID --value "$1")" = "$hac_pid" ] || return 1
        hac_times=$((hac_times + 1))
        [ -n "$3" ] || continue
        timeout -k 1 5 sh -c "$3" </dev/null >/dev/null 2>&1 || hac_times=0
        if [ "$hac_times" = 0 ] && [ "$(hac_uptime)" -ge "$hac_end" ]; then
            echo "the health check of $1 did not pass within $2 s: $3"
            return 1
        fi
    done
}

# hac_uptime: prints the seconds since boot, which changes to the system clock do not affect.
hac_uptime() {
    read -r hac_now _ </proc/uptime
    echo "${hac_now%.*}"
}

# hac_withdraw UNIT: rolls back the files that a running unit has not read yet and clears its
# pending restart. The unit keeps running.
hac_withdraw() {
    [ -d "$HAC_STATE/undo/$1" ] && systemctl is-active -q "$1" || return 0
    hac_return "$1" && hac_paid "$1"
}
