# shellcheck shell=sh

# name_interfaces ADDRESS NAME: gives the interface that has ADDRESS the name NAME, by swapping the
# two names if necessary. Docker 28 and later attach a container's networks in random order.
name_interfaces() {
    found=$(ip -o -4 address show to "$1/32" | awk '{ print $2 }')
    [ "$found" != "$2" ] || return 0
    # Taking an interface down deletes its routes.
    gateway=$(ip -4 route show default dev "$found" | awk '{ print $3 }')
    ip link set dev "$2" down
    ip link set dev "$found" down
    ip link set dev "$2" name swapping
    ip link set dev "$found" name "$2"
    ip link set dev swapping name "$found"
    ip link set dev "$2" up
    ip link set dev "$found" up
    [ -z "$gateway" ] || ip route replace default via "$gateway" dev "$2"
}
