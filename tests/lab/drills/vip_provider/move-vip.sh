#!/bin/sh
# A user's command, which moves the drill's VIPs with Debian's hcloud.
set -eu
export HCLOUD_TOKEN="$VIP_TOKEN" HCLOUD_ENDPOINT=http://192.168.15.1:8090/v1
[ "$VIP_NAME" != edge ] || exec hcloud floating-ip assign edge "$NODE_NAME"
for server in node1 node2 node3; do
    hcloud server describe "$server" -o json | grep -qF "\"$VIP_ADDRESS\"" || continue
    [ "$server" != "$NODE_NAME" ] || exit 0
    hcloud server change-alias-ips "$server" --network cluster --clear
done
hcloud server change-alias-ips "$NODE_NAME" --network cluster --alias-ips "$VIP_ADDRESS"
