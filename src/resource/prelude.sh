# shellcheck shell=sh
# Functions that steps are made of. POSIX sh; every value arrives quoted.

# Where a host keeps what hacluster remembers there; tests put it elsewhere.
HAC_STATE=${HAC_STATE:-/var/lib/hacluster}
# What is gone after a boot.
HAC_RUNTIME=${HAC_RUNTIME:-/run/hacluster}

# hac_owe UNIT ACTION: the unit owes a reload or restart until it had one.
hac_owe() {
    mkdir -p "$HAC_STATE/debt"
    if [ "$2" = restart ] || [ ! -s "$HAC_STATE/debt/$1" ]; then
        printf '%s\n' "$2" >"$HAC_STATE/debt/.$1"
        sync "$HAC_STATE/debt/.$1"
        mv -fT "$HAC_STATE/debt/.$1" "$HAC_STATE/debt/$1"
        sync "$HAC_STATE/debt"
    fi
    hac_owing="${hac_owing:-} $1"
}

# hac_paid UNIT: it had its restart.
hac_paid() {
    [ -e "$HAC_STATE/debt/$1" ] || [ -e "$HAC_STATE/undo/$1" ] || return 0
    rm -rf "$HAC_STATE/debt/$1" "$HAC_STATE/undo/$1"
}

# hac_remove PACKAGE ALLOWED...: removes a package, configuration stays; refused
# where others would go along that are not allowed to.
hac_remove() {
    hac_package=$1
    hac_apt_turn || return 1
    hac_goes=$(apt-get -s -q remove "$hac_package" | sed -n 's/^Remv \([^ ]*\).*/\1/p') || return 1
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

# hac_offers PACKAGE VERSION: apt can install it, and it is no step back.
hac_offers() {
    hac_offered=$(apt-cache madison "$1" | awk -F ' *[|] *' '!seen[$2]++ { printf "%s%s", sep, $2; sep = ", " }')
    case ", $hac_offered, " in
    *", $2, "*) ;;
    *)
        echo "version $2 of $1 is not available from apt (available: ${hac_offered:-none}); correct [packages.versions] or the host's apt sources" >&2
        return 1
        ;;
    esac
    hac_now=$(dpkg-query -W -f='${Version}' "$1" 2>/dev/null) || return 0
    if [ -n "$hac_now" ] && dpkg --compare-versions "$2" lt "$hac_now"; then
        echo "refusing to downgrade $1 from $hac_now to $2: the older version may not be able to read data written by the newer one" >&2
        echo "pin version $hac_now, or downgrade manually on each host: apt-get install --allow-downgrades $1=$2" >&2
        return 1
    fi
}

# hac_enable UNIT: starts at boot. systemd must read all units again for that, which takes
# 0.15 s: so it waits until that is due anyway, or for the end of the batch.
hac_enable() {
    # Its package may have done so since the plan was made.
    hac_ask "$1"
    for hac_one in $hac_answer; do
        [ "$hac_one" != UnitFileState=enabled ] || return 0
    done
    printf '%s\n' "$1" >>"$HAC_RUNTIME/enable"
}

# hac_settle: systemd knows all that was put and enabled so far.
hac_settle() {
    if [ -s "$HAC_RUNTIME/enable" ]; then
        : >"$HAC_RUNTIME/reload"
        # One that cannot be enabled keeps the others from it in a call for all; the
        # second reading names it.
        xargs -d '\n' systemctl --quiet --no-reload enable <"$HAC_RUNTIME/enable" ||
            xargs -d '\n' -n 1 systemctl --quiet --no-reload enable <"$HAC_RUNTIME/enable" || :
        : >"$HAC_RUNTIME/enable"
    fi
    [ ! -e "$HAC_RUNTIME/reload" ] || { systemctl daemon-reload && rm -f "$HAC_RUNTIME/reload"; }
}

# hac_ask UNIT...: hac_answer is what systemd says of them, which is asked once in a step. Where
# it does not answer, what follows says so.
# shellcheck disable=SC2154 # script.rs sets hac_units_pl
hac_ask() {
    [ "${hac_asked:-}" != "$*" ] || return 0
    hac_asked=$*
    hac_answer=$(perl -e "$hac_units_pl" -e "alarm 25; print show_${hac_show:-units}(@ARGV)" \
        "${HAC_RUNTIME%/*}/systemd/private" "$@" 2>/dev/null) ||
        hac_answer=$(systemctl show -p NeedDaemonReload,LoadState,ActiveState,UnitFileState "$@") || :
}

# hac_reload_units UNIT...: systemd reads changed unit files where it must. Before 254
# it does not see the first drop-in of a unit, so what was put is remembered.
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

# hac_start_all ENABLE UNIT...: starts them by one call, and prints a dot for each. ENABLE has a
# line for each that is to start at boot. Where one is not as the plan saw it, nothing is done.
hac_start_all() {
    hac_boot=$1 hac_show=loaded
    shift
    hac_ask "$@"
    [ -n "$hac_answer" ] || return 1
    for hac_one in $hac_answer; do
        case $hac_one in
        ActiveState=inactive) ;;
        ActiveState=*) return 1 ;;
        UnitFileState=enabled) [ -z "$hac_boot" ] || return 1 ;;
        esac
    done
    [ -z "$hac_boot" ] || printf '%s\n' "$hac_boot" >>"$HAC_RUNTIME/enable"
    hac_reload_units "$@" >&2
    hac_since=$(hac_uptime)
    if systemctl start "$@" >&2; then
        for hac_one; do hac_paid "$hac_one" && printf .; done
        return
    fi
    # Their own steps follow. None may start again what ran just now.
    for hac_one; do
        case $(systemctl show -p ActiveState --value "$hac_one") in
        active) hac_paid "$hac_one" ;;
        failed | activating) echo "$hac_since" >"$HAC_TMP/$hac_one.failed" ;;
        esac
    done
    return 1
}
