#!/bin/sh
# Managed by hacluster: completes and restores the rules of hacluster-firewall.service.
set -eu
rules=/etc/hacluster-firewall.nft

# Converts the output of `ss` into nft commands. An IPv6 socket shows an IPv4 peer as ::ffff:ADDRESS.
set_elements() {
    awk '{
        local_port = $4; sub(/.*:/, "", local_port)
        peer_port = $5; sub(/.*:/, "", peer_port)
        peer = $5; sub(/:[0-9]+$/, "", peer); sub(/%.*/, "", peer); gsub(/[][]/, "", peer)
        if (peer ~ /[.]/) sub(/.*:/, "", peer)
        if (peer ~ /^(127[.]|::1$)/) next
        print "add element inet hacluster existing" (peer ~ /:/ ? 6 : 4), "{", peer, ".", peer_port, ".", local_port, "}"
    }'
}

# Admits the TCP connections that are open now, because connection tracking may not have seen them
# start. A packet that is dropped between the loading of the rules and this call is retransmitted.
keep_connections() {
    grep -qs 'set existing4' "$rules" || return 0
    # In an unprivileged container, the kernel limits the size of a transaction.
    ss -Htn state connected exclude time-wait | set_elements | split -l 200 --filter='nft -f -'
}

case $1 in
keep-connections) keep_connections ;;
restore)
    systemctl -q is-active hacluster-firewall.service && test -e "$rules" || exit 0
    nft -f "$rules"
    keep_connections || echo 'cannot admit the existing connections' >&2
    nft -s list table inet hacluster >/run/hacluster-firewall
    ;;
esac
