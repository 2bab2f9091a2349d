# shellcheck shell=bash
# Two database nodes with a VIP on the LAN, and WireGuard for management only. The host `nas` is the operator's machine.
# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
VIP=192.168.15.200 OPERATOR=10.90.0.9

# login ADDRESS [OPTION...]: logs in from the operator's machine, and prints the two ends of the connection.
login() {
    lab sh nas "ssh -i operator -o BatchMode=yes -o ConnectTimeout=5 -o StrictHostKeyChecking=no ${*:2} root@$1 printenv SSH_CONNECTION"
}

provision() {
    local key
    lab kill node3
    key=$(lab sh nas 'apt-get -qy install wireguard-tools wireguard-go >&2 && umask 077 && wg genkey | tee key | wg pubkey')
    write_inventory 192.168.15.0/24 'postgres = {}' "vip = { database = \"$VIP\" }" 'firewall = { ssh_from = ["192.168.15.1/32"] }' \
        "wireguard = { management_subnet = \"10.90.0.0/24\", clients = { \"$OPERATOR\" = \"$key\" } }"
    for n in 1 2; do printf '\n[[node]]\nname = "node%s"\naddress = "192.168.15.10%s"\n' $n $n >>cluster.toml; done
    apply
    is_converged
}

use_the_lan() {
    local primary
    primary=$(with_role primary)
    eventually prints 0 'accepting connections' lab sh "$(with_role replica)" pg_isready -h $VIP
    prints 0 "host0    inet $VIP/" lab sh "$primary" ip -4 -o address
    eventually prints 0 'streaming to 192.168.15.10' sql "$primary" "select state || ' to ' || client_addr from pg_stat_replication"
    [[ $(lab sh "$primary" wg show wg-hacluster allowed-ips | cut -f2) == "$OPERATOR/32" ]]
}

# The operator's machine shares the LAN, so only its overlay address sends packets for node1 into the tunnel.
connect_the_operator() {
    local key
    key=$(hacluster ssh node1 -- wg show wg-hacluster public-key)
    lab sh nas bash -es <<END
test -e /sys/class/net/wg0 || { wireguard-go wg0 </dev/null && ip rule add from $OPERATOR table 90; }
wg set wg0 private-key key peer $key endpoint 192.168.15.101:51820 allowed-ips 10.90.0.101,192.168.15.101
ip address replace $OPERATOR/24 dev wg0
ip link set wg0 up
ip route replace default dev wg0 table 90
test -e operator || ssh-keygen -qt ed25519 -N '' -f operator
END
    key=$(lab sh nas cat operator.pub)
    lab sh node1 'cat >>.ssh/authorized_keys' <<<$'\n'"$key"
}

reach_only_ssh() {
    eventually prints 0 "$OPERATOR " login 10.90.0.101
    prints 0 ' 192.168.15.101 22' login 192.168.15.101 -b $OPERATOR
    prints 255 'timed out' login 192.168.15.101
    # An admitted connection would be accepted or refused at once.
    prints 124 '' lab sh nas 'timeout 3 bash -c "</dev/tcp/10.90.0.101/5432"'
}

run_steps 'the VIP and replication use the LAN; an operator reaches SSH only through the overlay' \
    provision use_the_lan connect_the_operator reach_only_ssh
