#!/bin/bash
# Managed by hacluster: makes the WireGuard interface match its file, and keeps the sessions of unchanged peers.
set -euo pipefail
interface=wg-hacluster
file=/etc/wireguard/$interface.conf

setting() { sed -n "s/^$1 = //p" "$file"; }

# Fails if the interface disappears, as it does if wireguard-go crashes, so that systemd restarts the service.
if [[ ${1:-} == watch ]]; then
    was_up=
    while sleep 1; do
        if [[ -e /sys/class/net/$interface ]]; then
            was_up=1
        elif [[ ! -e $file ]]; then
            was_up=
        elif [[ $was_up ]]; then
            echo "the interface $interface has disappeared" >&2
            exit 1
        fi
    done
fi

# The file is missing after a rollback of the first configuration.
if [[ ! -e $file ]]; then
    [[ ! -e /sys/class/net/$interface ]] || ip link delete "$interface"
elif [[ ! -e /sys/class/net/$interface ]]; then
    wg-quick up "$interface"
else
    peers=$(wg-quick strip "$interface")
    wg syncconf "$interface" <(printf '%s\n' "$peers")
    ip link set "$interface" mtu "$(setting MTU)" up
    if [[ $(ip -4 -o address show "$interface") != *" $(setting Address) "* ]]; then
        ip -4 address flush "$interface"
        ip address add "$(setting Address)" dev "$interface"
    fi
fi
