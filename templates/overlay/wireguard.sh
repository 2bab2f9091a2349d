#!/bin/bash
# Managed by hacluster: configures the WireGuard interface.
# usage: hacluster-wireguard [peers|watch]
set -euo pipefail
interface=wg-hacluster
file=/etc/wireguard/$interface.interface

setting() { sed -n "s/^$1 = //p" "$file"; }
exists() { [[ -e /sys/class/net/$interface ]]; }

configure() {
    # The file is missing after a rollback of the first configuration.
    if [[ ! -e $file ]]; then
        ! exists || ip link delete "$interface"
        return
    fi
    exists || wg-quick up "$interface"
    ip link set "$interface" mtu "$(setting MTU)" up
    if [[ $(ip -4 -o address show "$interface") != *" $(setting Address) "* ]]; then
        ip -4 address flush "$interface"
        ip address add "$(setting Address)" dev "$interface"
    fi
}

# Keeps the sessions of unchanged peers. A missing interface gets its peers when it is created.
load_peers() {
    local peers
    peers=$(wg-quick strip "$interface")
    ! exists || wg syncconf "$interface" <(printf '%s\n' "$peers")
}

# Fails if the interface disappears, as it does if wireguard-go crashes, so that systemd restarts the service.
watch() {
    local was_up=
    while sleep 1; do
        if exists; then
            was_up=1
        elif [[ ! -e $file ]]; then
            was_up=
        elif [[ $was_up ]]; then
            echo "the interface $interface has disappeared" >&2
            exit 1
        fi
    done
}

case ${1:-} in
peers) load_peers ;;
watch) watch ;;
*) configure ;;
esac
