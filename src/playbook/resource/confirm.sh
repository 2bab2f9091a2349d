# shellcheck shell=sh
# Automatic rollback of a change that could cut off access to the host, unless it is confirmed.

# The directory for local systemd units. Tests override it.
HAC_UNITS=${HAC_UNITS:-/etc/systemd/system}

hac_systemd() {
    [ -d /run/systemd/system ]
}

# hac_arm ID SECONDS [UNIT] <revert script: arms a timer that rolls back the following changes after
# SECONDS and reloads or restarts their units. A reboot before then also rolls them back. All calls
# with the same ID share one timer.
hac_arm() {
    hac_guard=$HAC_STATE/undo/.guard
    [ -e "$hac_guard/armed" ] || rm -rf "$hac_guard"
    mkdir -p "$HAC_STATE/undo" && chmod 0700 "$HAC_STATE/undo" && mkdir -p "$hac_guard/units" || return 1
    for hac_for in ${hac_owing:-} ${3:-}; do
        : >"$hac_guard/units/$hac_for"
    done
    # Include the unit's files, which earlier steps have already changed.
    for hac_half in kept none; do
        [ ! -d "$HAC_STATE/undo/${3:-.}/$hac_half" ] ||
            cp -al --no-clobber "$HAC_STATE/undo/$3/$hac_half" "$hac_guard/" || :
    done
    hac_owing="${hac_owing:-} .guard"
    if hac_is armed "$1"; then
        hac_durable
        return
    fi
    install -m 0700 /dev/stdin "$hac_guard/revert.new" && sync "$hac_guard/revert.new" || return 1
    mv -fT "$hac_guard/revert.new" "$hac_guard/revert.sh" && hac_durable && hac_boot_on || return 1
    printf '%s\n' "$1" >"$hac_guard/armed.new" && sync "$hac_guard/armed.new" || return 1
    mv -fT "$hac_guard/armed.new" "$hac_guard/armed" && sync "$hac_guard" || return 1
    if hac_systemd; then
        systemd-run --quiet --collect --unit="hacluster-revert-$1" --on-active="$2" \
            --timer-property=AccuracySec=100ms sh "$hac_guard/revert.sh" "$1"
    else
        # shellcheck disable=SC2016
        setsid sh -c 'sleep "$1"; exec sh "$2" "$3"' sh "$2" "$hac_guard/revert.sh" "$1" \
            </dev/null >/dev/null 2>&1 &
    fi
}

# hac_is STATE ID: succeeds if change ID is in STATE, which is recorded as the name of a file. The
# state goes from `armed` either to `confirmed`, or through `reverting` to `reverted`.
hac_is() {
    [ "$(cat "$hac_guard/$1" 2>/dev/null)" = "$2" ]
}

# hac_durable: flushes the rollback data to disk. It must run before anything is changed.
hac_durable() {
    find "$HAC_STATE/undo/.guard" ! -type l -exec sync {} + && sync "$HAC_STATE/undo" "$HAC_STATE"
}

# hac_boot_on: installs a unit that runs the revert script at boot, before anything reads the
# restored files. No daemon-reload is needed. After one, starting any other unit would pull this
# unit in, so it has a condition that holds only at boot, when /run is empty.
hac_boot_on() {
    hac_systemd || return 0
    hac_boot=$HAC_UNITS/hacluster-revert.service
    install -m 0644 /dev/stdin "$hac_boot.new" <<END || return 1
# Created by hacluster, and removed when the change is confirmed or rolled back.
[Unit]
Description=Roll back an unconfirmed change (hacluster)
DefaultDependencies=no
ConditionPathExists=!$HAC_RUNTIME
RequiresMountsFor=$HAC_STATE
After=local-fs.target
Wants=network-pre.target
Before=systemd-sysctl.service nftables.service hacluster-firewall.service network-pre.target sysinit.target shutdown.target
Conflicts=shutdown.target

[Service]
Type=oneshot
TimeoutStartSec=60
ExecStart=/bin/sh $hac_guard/revert.sh

[Install]
WantedBy=sysinit.target
END
    sync "$hac_boot.new" && mv -fT "$hac_boot.new" "$hac_boot" || return 1
    mkdir -p "$HAC_UNITS/sysinit.target.wants" || return 1
    [ -L "$HAC_UNITS/sysinit.target.wants/${hac_boot##*/}" ] ||
        ln -s "../${hac_boot##*/}" "$HAC_UNITS/sysinit.target.wants/" || return 1
    sync "$HAC_UNITS/sysinit.target.wants" "$HAC_UNITS"
}

hac_boot_off() {
    rm -f "$HAC_UNITS/sysinit.target.wants/hacluster-revert.service" "$HAC_UNITS"/hacluster-revert.service*
}

# hac_revert [ID]: rolls back change ID when its timer expires. An atomic rename settles a race with
# hac_confirm. At boot there is no ID: any unconfirmed change is rolled back, including a rollback
# that a power failure interrupted, and units read the restored files when they start.
hac_revert() {
    hac_guard=$HAC_STATE/undo/.guard
    if [ -n "${1:-}" ]; then
        hac_is armed "$1" && mv -fT "$hac_guard/armed" "$hac_guard/reverting" || return 0
    elif [ -e "$hac_guard/armed" ]; then
        mv -fT "$hac_guard/armed" "$hac_guard/reverting"
    fi
    if [ -e "$hac_guard/reverting" ]; then
        hac_return .guard || echo "rollback incomplete: some files could not be restored" >&2
        for hac_for in "$hac_guard"/units/*; do
            [ -e "$hac_for" ] || continue
            [ -z "${1:-}" ] || systemctl reload-or-restart "${hac_for##*/}" || continue
            hac_paid "${hac_for##*/}"
        done
        mv -fT "$hac_guard/reverting" "$hac_guard/reverted" && sync "$hac_guard"
        rm -rf "$hac_guard/kept" "$hac_guard/none" "$hac_guard/units"
    fi
    hac_boot_off
}

# hac_confirm ID: makes the change permanent. Prints `confirmed`, `reverted` or `nothing`.
hac_confirm() {
    hac_guard=$HAC_STATE/undo/.guard
    if hac_is armed "$1"; then
        mv -fT "$hac_guard/armed" "$hac_guard/confirmed" || :
    fi
    if hac_is confirmed "$1"; then
        sync "$hac_guard"
        systemctl stop "hacluster-revert-$1.timer" 2>/dev/null || :
        hac_boot_off
        rm -rf "$hac_guard"
        echo confirmed
    elif hac_is reverting "$1" || hac_is reverted "$1"; then
        echo reverted
    else
        echo nothing
    fi
}
