#!/bin/bash
# Managed by hacluster: makes the WireGuard interface match its file, and keeps the sessions of unchanged peers.
set -euo pipefail
interface=wg-hacluster
file=/etc/wireguard/$interface.conf

setting() { sed -n "s/^$1 = //p" "$file"; }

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
