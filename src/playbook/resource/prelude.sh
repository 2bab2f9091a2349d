# shellcheck shell=sh
# POSIX sh functions for step scripts. Callers quote every argument.

# The directory for persistent state on the host. Tests override it.
HAC_STATE=${HAC_STATE:-/var/lib/hacluster}
# The directory for runtime state, which is cleared at boot.
HAC_RUNTIME=${HAC_RUNTIME:-/run/hacluster}

# hac_owe UNIT ACTION: records a pending reload or restart. A restart takes precedence.
hac_owe() {
    mkdir -p "$HAC_STATE/debt"
    [ -e "$HAC_STATE/debt/$1" ] || hac_newly_pending="${hac_newly_pending:-} $1"
    if [ "$2" = restart ] || [ ! -s "$HAC_STATE/debt/$1" ]; then
        printf '%s\n' "$2" >"$HAC_STATE/debt/.$1"
        sync "$HAC_STATE/debt/.$1"
        mv -fT "$HAC_STATE/debt/.$1" "$HAC_STATE/debt/$1"
        sync "$HAC_STATE/debt"
    fi
    hac_owing="${hac_owing:-} $1"
}

# hac_cancel_pending: clears the reloads and restarts that this step recorded, after a write that changed
# nothing. A unit with rollback data has another changed file, so its action stays pending.
hac_cancel_pending() {
    for hac_for in ${hac_newly_pending:-}; do
        [ -e "$HAC_STATE/undo/$hac_for" ] || rm -f "$HAC_STATE/debt/$hac_for"
    done
}

# hac_paid UNIT: clears the unit's pending reload or restart and its rollback data.
hac_paid() {
    [ -e "$HAC_STATE/debt/$1" ] || [ -e "$HAC_STATE/undo/$1" ] || return 0
    rm -rf "$HAC_STATE/debt/$1" "$HAC_STATE/undo/$1"
}

# hac_remove PACKAGE ALLOWED...: removes a package but keeps its configuration files. Fails if apt
# would also remove a package that is not in ALLOWED.
hac_remove() {
    hac_package=$1
    hac_apt_turn || return 1
    hac_goes=$(apt-get -s -q remove "$hac_package") || return 1
    hac_goes=$(printf '%s\n' "$hac_goes" | sed -n 's/^Remv \([^ ]*\).*/\1/p')
    for hac_one in $hac_goes; do
        case " $* " in
        *" $hac_one "*) ;;
        *)
            echo "$hac_package was not removed: its removal would also remove $hac_one" >&2
            return 1
            ;;
        esac
    done
    export DEBIAN_FRONTEND=noninteractive
    hac_apt -y -o Dpkg::Use-Pty=0 remove "$hac_package"
}

# hac_offers PACKAGE VERSION: succeeds if apt can install VERSION and it is not a downgrade.
hac_offers() {
    hac_offered=$(apt-cache madison "$1" | awk -F ' *[|] *' '!seen[$2]++ { printf "%s%s", sep, $2; sep = ", " }')
    case ", $hac_offered, " in
    *", $2, "*) ;;
    *)
        echo "version $2 of $1 is not available from apt (available: ${hac_offered:-none}); correct [packages.versions] or the node's apt sources" >&2
        return 1
        ;;
    esac
    hac_now=$(dpkg-query -W -f='${Version}' "$1" 2>/dev/null) || return 0
    if [ -n "$hac_now" ] && dpkg --compare-versions "$2" lt "$hac_now"; then
        echo "refusing to downgrade $1 from $hac_now to $2: the older version may not be able to read data written by the newer one" >&2
        echo "pin version $hac_now, or downgrade manually on each node: apt-get install --allow-downgrades $1=$2" >&2
        return 1
    fi
}

# hac_enable UNIT: queues the unit to be enabled at boot. Enabling needs a daemon-reload, which
# takes 0.15 s, so it is deferred until the next reload or the end of the batch.
hac_enable() {
    # The unit's package may have enabled it since the plan was made.
    hac_ask "$1"
    for hac_one in $hac_answer; do
        [ "$hac_one" != UnitFileState=enabled ] || return 0
    done
    printf '%s\n' "$1" >>"$HAC_RUNTIME/enable"
}

# hac_settle: enables the queued units and runs any deferred daemon-reload.
hac_settle() {
    if [ -s "$HAC_RUNTIME/enable" ]; then
        : >"$HAC_RUNTIME/reload"
        # One failing unit fails the whole call, so retry the units one by one. The probe after the
        # apply reports the unit that failed.
        xargs -d '\n' systemctl --quiet --no-reload enable <"$HAC_RUNTIME/enable" ||
            xargs -d '\n' -n 1 systemctl --quiet --no-reload enable <"$HAC_RUNTIME/enable" || :
        : >"$HAC_RUNTIME/enable"
    fi
    [ ! -e "$HAC_RUNTIME/reload" ] || { systemctl daemon-reload && rm -f "$HAC_RUNTIME/reload"; }
}

# hac_ask UNIT...: sets hac_answer to the state of the units, and caches it within a step. Errors
# are ignored because the commands that follow report them.
hac_ask() {
    [ "${hac_asked:-}" != "$*" ] || return 0
    hac_asked=$*
    hac_answer=$(systemctl show -p NeedDaemonReload,LoadState,ActiveState,UnitFileState "$@") || :
}

# hac_reload_units UNIT...: runs daemon-reload if needed. Before version 254, systemd does not
# detect a unit's first drop-in, so writing a unit file also leaves a marker.
hac_reload_units() {
    if [ -e "$HAC_RUNTIME/reload" ]; then
        hac_settle
        return
    fi
    hac_ask "$@"
    case $hac_answer in
    *NeedDaemonReload=yes* | *LoadState=not-found*) systemctl daemon-reload ;;
    esac
}

# hac_wait CHECK TIMES SECONDS CHECK_SECONDS: waits up to SECONDS until the command CHECK succeeds
# TIMES times in a row. Each attempt is limited to CHECK_SECONDS.
hac_wait() {
    hac_deadline=$(($(date +%s) + $3)) hac_passed=0
    while [ "$hac_passed" -lt "$2" ]; do
        hac_passed=$((hac_passed + 1))
        timeout -k 1 "$4" sh -c "$1" >"$HAC_TMP/output" 2>&1 </dev/null || hac_passed=0
        [ "$hac_passed" -lt "$2" ] || break
        if [ "$(date +%s)" -ge "$hac_deadline" ]; then
            echo "still not healthy after $3 s" >&2
            tail -n 3 "$HAC_TMP/output" >&2
            exit 1
        fi
        sleep 0.5
    done
}
