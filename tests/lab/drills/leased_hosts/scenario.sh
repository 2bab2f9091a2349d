# shellcheck shell=bash
# Provisions hosts that lease their addresses from dnsmasq on `nas`. node1 has cloud-init, netplan and
# systemd-networkd, and node2 has NetworkManager. The phase `download` runs first, outside the lab's network.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=leased/cluster.toml
DATABASE_VIP=192.168.15.200
EDGE_VIP=192.168.15.201

address_of() { echo "192.168.15.10${1#node}"; }
# Works while the host has no address.
on_host() { lab enter "$1" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin sh -ec "${*:2}" </dev/null; }
install_on() { on_host "$1" DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install "${@:2}" >/dev/null; }
has_address() { prints 0 "inet $2/" on_host "$1" ip -4 address show "${@:3}"; }
has_lease() { has_address "$1" "$(address_of "$1")" dynamic; }
is_healthy() { eventually prints 0 '' hacluster status; }
flannel_takes() { prints 0 "$2" on_host "$1" flannel-address host0; }
restart_hosts() { lab off "$@" && lab boot "$@"; }

download() {
    local program node
    lab packages cloud-init netplan.io network-manager
    program=$(lab program flannel-address)
    for node in node1 node2; do
        install "$program" "$(lab root $node)/usr/local/bin/flannel-address"
        install "$here/../../../../templates/k3s/pin-address.sh" "$(lab root $node)/usr/local/bin/pin-address"
    done
}

# The leases last two minutes, which is dnsmasq's minimum, and are renewed every 20 s.
start_dhcp_server() {
    local node reservations=()
    for node in node1 node2; do
        reservations+=("--dhcp-host=$(on_host $node cat /sys/class/net/host0/address),$(address_of $node)")
    done
    on_host nas systemd-run --quiet --unit dhcp dnsmasq --keep-in-foreground --port=0 --dhcp-authoritative \
        --dhcp-range=192.168.15.0,static,2m --dhcp-option=option:{router\,192.168.15.1,T1\,20} "${reservations[@]}"
}

prepare_hosts() {
    install_on nas dnsmasq-base
    start_dhcp_server
    on_host nas systemd-run --quiet --working-directory /mnt python3 -m http.server 3000
    install -D -m 0644 "$here/cloud.cfg" "$(lab root node1)/etc/cloud/cloud.cfg.d/99_lab.cfg"
    install_on node1 cloud-init netplan.io
    # `netplan apply` reloads udev, which does not run in a container. A program that does nothing stands in.
    on_host node1 ln -s /usr/bin/true /usr/local/bin/udevadm
    install -D -m 0600 -t "$(lab root node2)/etc/NetworkManager/system-connections" "$here/lan.nmconnection"
    install_on node2 network-manager
    on_host node2 systemctl --quiet disable systemd-networkd
    rm "$(lab root node1)/etc/systemd/network/10-host0.network"
    restart_hosts node1 node2
    has_lease node1
    has_lease node2
    prints 0 manage_etc_hosts on_host node1 cat /etc/hosts
    prints 0 nocloud on_host node1 cat /run/cloud-init/cloud-id
}

provision() {
    mkdir leased
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    hacluster secrets init
    apply
    is_converged
}

hosts_file_survives_cloud_init() {
    on_host node1 'echo "# before the reboot" >>/etc/hosts'
    restart_hosts node1
    is_healthy
    prints 1 '' on_host node1 'grep "before the reboot" /etc/hosts'
    prints 0 $DATABASE_VIP on_host node1 getent hosts db.cold
    prints 1 '' on_host node1 'journalctl --boot | grep "ordering cycle"'
    is_converged
}

move_vips_to() {
    local other=node$((3 - ${1#node}))
    if ! has_address "$1" $DATABASE_VIP 2>/dev/null; then is_healthy && hacluster switchover "$1" >/dev/null; fi
    if ! has_address "$1" $EDGE_VIP 2>/dev/null; then
        on_host $other systemctl stop edge-vip
        eventually has_address "$1" $EDGE_VIP
        on_host $other systemctl start edge-vip
    fi
    eventually has_address "$1" $DATABASE_VIP
}

vips_respond() {
    pg_isready --quiet --timeout 1 --host $DATABASE_VIP && curl -qsS -m 1 --noproxy '*' -o /dev/null http://$EDGE_VIP/
}
has_one_holder() { [[ $(on_host node1 ip address && on_host node2 ip address) =~ inet\ $1/(.*) && ${BASH_REMATCH[1]} != *"inet $1/"* ]]; }

# The peers' firewalls, etcd and pg_hba.conf accept a node only from its own address.
sends_from_own_address() {
    has_address "$1" "$(address_of "$1")" primary &&
        prints 0 "src $(address_of "$1") " on_host "$1" ip route get "$(address_of node3)"
}

has_recovered() {
    eventually has_lease "$1"
    eventually sends_from_own_address "$1"
    eventually vips_respond
    echo "$1: the VIPs respond $((SECONDS - $2)) s after: $3"
    # The network manager and keepalived may still be reacting.
    sleep 5
    eventually vips_respond
    eventually has_one_holder $DATABASE_VIP
    eventually has_one_holder $EDGE_VIP
    sends_from_own_address "$1"
}

# survives NODE COMMAND...: runs each command on the node while the node holds both VIPs.
survives() {
    local command
    for command in "${@:2}"; do
        move_vips_to "$1"
        on_host "$1" "$command"
        has_recovered "$1" $SECONDS "$command"
    done
    is_healthy
}

networkd_restarts() {
    survives node1 'systemctl restart systemd-networkd' 'netplan apply' 'networkctl reconfigure host0' \
        'systemctl stop systemd-networkd.socket systemd-networkd; sleep 3; systemctl start systemd-networkd'
}

network_manager_restarts() {
    survives node2 'systemctl restart NetworkManager; nm-online --quiet' 'nmcli device reapply host0' \
        'nmcli connection up lan' 'nmcli connection down lan; sleep 3; nmcli connection up lan'
}

# A renewal can undo `pin-address` at any moment, so callers retry.
flannel_takes_pinned_address() { on_host "$1" pin-address "$(address_of "$1")" && flannel_takes "$1" "$(address_of "$1")"; }

# Runs flannel's own choice of an address, before and after the command that precedes each start of K3s.
flannel_avoids_vips() {
    local node routes
    for node in node2 node1; do
        move_vips_to $node
        flannel_takes $node 192.168.15.20
        routes=$(on_host $node ip route)
        eventually flannel_takes_pinned_address $node
        [[ $(on_host $node ip route) == "$routes" ]]
        eventually has_lease $node
        vips_respond
    done
}

has_no_lease() { ! has_lease "$1"; }

leases_expire() {
    move_vips_to node1
    on_host nas systemctl stop dhcp
    sleep 60
    eventually has_no_lease node1
    eventually has_no_lease node2
    eventually prints 1 '' on_host node1 'ip -4 address show host0 | grep inet'
    start_dhcp_server
    has_recovered node1 $SECONDS 'the return of the DHCP server'
    is_healthy
    sends_from_own_address node2
    is_converged
}

run_phases "$@"
