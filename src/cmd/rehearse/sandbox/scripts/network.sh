# The lab's network namespace, its bridge and the hosts' links. The machine's own network is never
# changed: all links are configured inside the namespace, which has no route out.
# shellcheck shell=bash

INSIDE=(nsenter --net="/run/netns/$NS" --)
inside() { "${INSIDE[@]}" "$@"; }

network_exists() { [[ -e /run/netns/$NS ]] && inside ip link show br0 &>/dev/null; }

ensure_network() {
    network_exists && return
    remove_network
    ip netns add "$NS"
    # Give each host its own small table of TCP connections (Linux 6.1 and later). Otherwise, listing
    # a host's sockets scans the table of the whole machine.
    inside sysctl --quiet --ignore net.ipv4.tcp_child_ehash_entries=4096
    # Pin the MAC address. Otherwise the bridge uses the lowest address of its ports, which changes
    # when a host starts and leaves stale ARP entries.
    inside ip -batch - <<EOF
link set lo up
link add br0 address 02:00:c0:a8:0f:01 type bridge stp_state 0 forward_delay 0
$(printf 'address add %s dev br0\n' "${GATEWAYS[@]}")
link set br0 up
EOF
}

remove_network() {
    [[ -e /run/netns/$NS ]] || return 0
    ip netns delete "$NS" || rm -f "/run/netns/$NS"
}

# Prints the name that systemd-nspawn gives to the bridge side of a host's link.
cable() { say "vb-$1"; }
cable_exists() { inside ip link show "$(cable "$1")" &>/dev/null; }
cable_gone() { ! network_exists || ! cable_exists "$1"; }

set_link() {
    local host=$1 state=$2
    [[ $state == up || $state == down ]] || die "link: '$state' is neither up nor down"
    cable_exists "$host" || die "$host has no link: it is off"
    inside ip link set "$(cable "$host")" "$state"
}

# Takes down the links of the given hosts in one batch, ignoring links that no longer exist.
pull_cables() {
    local host
    for host; do say "link set $(cable "$host") down"; done |
        inside ip -force -batch - 2>/dev/null || true
}

# site_addresses HOST|ADDRESS[,...]: prints the comma-separated addresses of one site.
site_addresses() {
    local member addresses=() IFS=,
    for member in $1; do
        [[ $member =~ ^[0-9./]+$ ]] || known "$member"
        addresses+=("${ADDRESS[$member]:-$member}")
    done
    say "${addresses[*]}"
}

# isolate_site SITE|off: drops all packets between a site and the other hosts.
isolate_site() {
    local site
    inside nft 'add table bridge isolation; delete table bridge isolation'
    [[ ${1:?lab isolate SITE|off} != off ]] || return 0
    site=$(site_addresses "$1")
    inside nft -f - <<END
table bridge isolation {
    chain forward {
        type filter hook forward priority 0
        ip saddr { $site } ip daddr != { $site } drop
        ip daddr { $site } ip saddr != { $site } drop
    }
}
END
}
