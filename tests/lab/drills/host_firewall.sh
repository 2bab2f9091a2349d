# shellcheck shell=sh
# Runs on a node with the firewall. Checks that the rules survive nftables.service, and that only
# the connections from before the rules may continue on a closed port.
set -eu

fail() { echo "$*" >&2; nft list ruleset >&2; exit 1; }

for action in restart reload stop start stop; do
    systemctl "$action" nftables
    nft list chain inet hacluster input | grep -q 'ct state invalid drop' || fail "after \`systemctl $action nftables\`"
done

ip netns add client
trap 'systemctl stop drill-echo; systemctl restart hacluster-firewall; ip netns delete client' EXIT
ip link add drill0 type veth peer name drill1 netns client
ip address add 198.51.100.1/24 dev drill0
ip address add 2001:db8::1/64 dev drill0 nodad
ip link set drill0 up
ip -n client address add 198.51.100.2/24 dev drill1
ip -n client address add 2001:db8::2/64 dev drill1 nodad
ip -n client link set drill1 up
# shellcheck disable=SC2016
systemd-run -q --unit drill-echo perl -MIO::Socket::IP -e '
    my $server = IO::Socket::IP->new(LocalHost => "::", LocalPort => 7777, Listen => 5, V6Only => 0, ReuseAddr => 1) or die;
    while (my $client = $server->accept) { fork or do { print $client $_ while <$client>; exit } }'
sleep 2

# ADDRESS COMMAND: connects while the firewall is off, runs COMMAND, and succeeds if the idle
# connection still works.
survives() {
    systemctl stop hacluster-firewall
    # shellcheck disable=SC2016
    nsenter --net=/run/netns/client perl -MIO::Socket::IP -e '
        my $socket = IO::Socket::IP->new(PeerHost => $ARGV[0], PeerPort => 7777) or die "cannot connect: $@";
        system("nsenter", "--net=/proc/1/ns/net", "sh", "-ec", $ARGV[1]) == 0 or die "failed: $ARGV[1]";
        $SIG{ALRM} = sub { exit 7 };
        alarm 3;
        print $socket "ping\n";
        exit(<$socket> ne "ping\n")' "$@"
}

start='systemctl reset-failed hacluster-firewall; systemctl start hacluster-firewall'
survives 198.51.100.1 "$start" || fail 'the firewall cut an IPv4 connection'
survives 2001:db8::1 "$start" || fail 'the firewall cut an IPv6 connection'
survives 198.51.100.1 "$start; systemctl reload hacluster-firewall; systemctl restart nftables; systemctl stop nftables" ||
    fail 'a reload cut a connection'
status=0
survives 198.51.100.1 "$start; nft flush set inet hacluster existing4" || status=$?
[ "$status" = 7 ] || fail "the packets of an unknown connection were not dropped (status $status)"
