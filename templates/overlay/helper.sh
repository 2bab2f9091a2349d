#!/bin/sh
# Managed by hacluster: checks the overlay network.
set -eu
# shellcheck source=/dev/null
. /etc/hacluster-overlay/settings
: "${INTERFACE:?}" "${ADDRESS:?}" "${PEERS?}" "${HINT:?}"

has_address() { ip -o address show to "$ADDRESS/32" up | grep -q " $INTERFACE "; }

# Prints the names of the other nodes that do not respond.
unreachable() {
    for peer in $PEERS; do
        { ping -nq -I "$INTERFACE" -c 1 -i 0.4 -w 2 "${peer#*=}" >/dev/null 2>&1 || echo "${peer%=*}"; } &
    done | sort
}

reaches_all() { missing=$(unreachable | xargs) && [ -z "$missing" ]; }

# within SECONDS COMMAND: retries the command until it succeeds. The clock can jump at boot, unlike the uptime.
within() {
    deadline=$(($(cut -d. -f1 /proc/uptime) + $1))
    until "$2"; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$deadline" ] || return 1
        sleep 0.5
    done
}

case $1 in
has-address) has_address ;;
unreachable) unreachable ;;
wait) within 90 has_address || echo "$INTERFACE does not have $ADDRESS yet; the services start without it" >&2 ;;
join)
    within 45 reaches_all || {
        echo "cannot reach $missing through the overlay; $HINT" >&2
        echo "to join while other nodes are down, run \`touch /etc/hacluster-overlay/joined\` on this node" >&2
        exit 1
    }
    touch /etc/hacluster-overlay/joined
    ;;
*) exit 2 ;;
esac
