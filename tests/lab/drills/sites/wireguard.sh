# shellcheck shell=bash
# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

declare_sites() {
    write_inventory 10.90.0.0/24 'postgres = { preset = "normal", synchronous = true }' 'haproxy = {}' 'firewall = {}'
    for n in 1 2 3; do add_node "node$n" "10.90.0.$n" "192.168.15.10$n" "site = \"dc$n\""; done
    echo '[wireguard]' >>cluster.toml
    lab latency 30 node1 node2 node3
}

refuse_before_any_change() {
    lab link node3 down
    prints 1 'SSH fails for node3' apply
    lab link node3 up
    eventually lab sh node3 'ip route add 10.90.0.128/25 via 192.168.15.1'
    prints 1 'another network already uses' apply
    lab sh node3 'ip route delete 10.90.0.128/25'
    lab sh node1 '! test -e /usr/bin/wg'
}

# The operator connects from an address in the overlay's subnet, so the overlay captures the replies.
roll_back_a_lockout() {
    ip address add 10.90.0.250/32 dev br0
    ip route add 192.168.15.96/28 dev br0 src 10.90.0.250
    trap 'ip address delete 10.90.0.250/32 dev br0' EXIT
    prints 1 hacluster-wireguard.service apply
    for host in node1 node2 node3; do eventually lab sh "$host" '! test -e /sys/class/net/wg-hacluster'; done
    trap - EXIT
    ip address delete 10.90.0.250/32 dev br0
}

stop_at_a_blocked_site() {
    lab isolate node3
    prints 1 'cannot reach node3 through the overlay' apply
    has_no_services
    lab isolate off
}

provision() {
    apply
    is_converged
    eventually is_healthy
    write_row first
    lab sh node1 'ping -qc3 10.90.0.2' | awk -F '[ /]' '/^rtt/ { exit $7 < 30 }'
    lab sh node1 '! ss -Hltn | grep 192.168.15.'
}

# An overlay address that arrives on the LAN interface is not admitted. SSH is open to anyone, which shows that
# such packets reach the firewall.
refuse_overlay_sources_on_the_lan() {
    lab sh node1 'ip route add 10.90.0.251 dev host0'
    lab sh nas 'ip address add 10.90.0.251/32 dev host0 && ip route add 192.168.15.101 dev host0 src 10.90.0.251'
    lab sh nas 'timeout 5 bash -c "</dev/tcp/192.168.15.101/22"'
    prints 124 '' lab sh nas 'timeout 5 bash -c "</dev/tcp/192.168.15.101/5432"'
    lab sh nas 'ip address delete 10.90.0.251/32 dev host0'
    lab sh node1 'ip route delete 10.90.0.251'
}

repair_drift() {
    prints 0 '' hacluster drift-check
    lab sh node2 'wg genkey | wg pubkey | xargs -I KEY wg set wg-hacluster peer KEY allowed-ips 10.90.0.77/32'
    prints 2 10.90.0.77 hacluster drift-check
    apply
    is_converged
    lab sh node2 'ip link delete wg-hacluster'
    eventually is_healthy
}

admit_a_client() {
    local key
    key=$(lab sh nas 'apt-get -qy install wireguard-tools wireguard-go >&2 && umask 077 && wg genkey | tee key | wg pubkey')
    echo "clients = { \"10.90.0.200\" = \"$key\" }" >>cluster.toml
    apply
    key=$(hacluster ssh node1 -- wg show wg-hacluster public-key)
    lab sh nas "wireguard-go wg0 && wg set wg0 private-key key peer $key endpoint 192.168.15.101:51820 allowed-ips 10.90.0.1"
    lab sh nas 'ip address add 10.90.0.200/24 dev wg0 && ip link set wg0 up && timeout 20 bash -c "</dev/tcp/10.90.0.1/5432"'
}

rotate_keys() {
    local primary old new output
    primary=$(with_role primary) old=$(lab sh node1 wg show wg-hacluster private-key)
    hacluster secrets rotate wireguard-key_seed
    output=$(hacluster --verbose apply --auto-approve 2>&1) || { echo "$output" >&2 && false; }
    new=$(lab sh node1 wg show wg-hacluster private-key)
    [[ $old != "$new" && $output == *PublicKey* && $output != *"$old"* && $output != *"$new"* ]]
    eventually is_healthy
    prints 0 "$primary" with_role primary
}

is_replaced() { local primary; primary=$(with_role primary) && [[ $primary != "$1" ]]; }

isolate_the_primary() {
    local primary
    primary=$(with_role primary)
    write_row acknowledged
    lab isolate "$primary"
    eventually is_replaced "$primary"
    eventually write_row isolated
    prints 2 "cannot reach $primary through the overlay" hacluster status
    lab sh "$primary" 'cd /usr/local/lib/hacluster/[0-9a-f]*/ && python3 -m hacluster_node.collectors.overlay' | grep -c peer_unreachable | grep -x 2
    lab isolate off
    eventually has_row "$primary" isolated
    has_row "$primary" acknowledged
    eventually is_healthy
}

boot_with_a_late_overlay() {
    local host delay=/etc/systemd/system/hacluster-wireguard.service.d
    host=$(with_role replica)
    lab sh "$host" "mkdir $delay && cat >$delay/late.conf" <<<$'[Service]\nExecStartPre=test -e /run/overlay-may-start'
    lab kill "$host"
    echo 'mtu = 1360' >>cluster.toml
    prints 4 "$host" apply
    prints 0 'mtu 1360' lab sh "$(with_role primary)" ip link show wg-hacluster
    lab boot "$host"
    waits_for_overlay "$host" patroni
    eventually write_row late
    lab sh "$host" "touch /run/overlay-may-start && rm -r $delay && systemctl daemon-reload"
    eventually has_row "$host" late
    eventually is_healthy
    apply
    is_converged
}

refuse_new_addresses() {
    sed -i 's/10[.]90[.]0[.]/10.91.0./' cluster.toml
    prints 1 'provisioned with another address' apply
    sed -i 's/10[.]91[.]0[.]/10.90.0./' cluster.toml
}

run_steps 'a lock-out rolled back; keys rotated without a failover; an isolated primary and a late node rejoined' \
    declare_sites refuse_before_any_change roll_back_a_lockout stop_at_a_blocked_site provision repair_drift \
    refuse_overlay_sources_on_the_lan admit_a_client rotate_keys \
    isolate_the_primary boot_with_a_late_overlay refuse_new_addresses
