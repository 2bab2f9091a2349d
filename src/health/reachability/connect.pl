# Opens TCP connections in parallel and prints `ADDRESS:PORT RESULT` for each.
# Arguments: the source address, the timeout in seconds, and one ADDRESS:PORT per connection.
# The target ADDRESS:PORT/udp is a DNS server, which is open if it responds to a query.
# The target ADDRESS:PORT/public is outside the LAN, so the kernel chooses the source address.
#
# A connection is reset before the last packet of its handshake is sent. The service therefore never
# accepts it, and logs no failed TLS handshake.
use strict;
use Errno qw(EINPROGRESS);
use Fcntl qw(F_SETFL O_NONBLOCK);
use Socket qw(:DEFAULT IPPROTO_TCP TCP_QUICKACK);

my ($source, $seconds, @targets) = @ARGV;
my %pending;
# A resolver answers a query for localhost without its upstream servers.
my $dns_query = pack 'n6 C/a* x n2', 1, 256, 1, 0, 0, 0, 'localhost', 1, 1;

sub report {
    my ($target, $errno) = @_;
    local $! = $errno;
    print "$target ", ($errno ? lcfirst "$!" : 'open'), "\n";
}

for my $target (@targets) {
    my ($address, $port, $kind) = split m{[:/]}, $target;
    my $is_udp = $kind eq 'udp';
    socket my $socket, AF_INET, $is_udp ? SOCK_DGRAM : SOCK_STREAM, 0 or die "cannot create a socket: $!\n";
    fcntl $socket, F_SETFL, O_NONBLOCK;
    setsockopt $socket, IPPROTO_TCP, TCP_QUICKACK, 0;
    setsockopt $socket, SOL_SOCKET, SO_LINGER, pack 'i i', 1, 0;
    # Firewalls admit a node by its inventory address. Behind NAT, the node does not have that
    # address, so the call fails and the kernel chooses the source.
    bind $socket, pack_sockaddr_in(0, inet_aton($source)) if $kind ne 'public';
    if (connect($socket, pack_sockaddr_in($port, inet_aton($address))) || $! == EINPROGRESS) {
        $pending{$target} = $socket;
    } else {
        report($target, $! + 0);
    }
}

while (%pending && $seconds > 0) {
    my ($readable, $writable) = ('', '');
    for my $target (keys %pending) {
        my $is_udp = $target =~ /udp/;
        vec($is_udp ? $readable : $writable, fileno $pending{$target}, 1) = 1;
        send $pending{$target}, $dns_query, 0 if $is_udp;
    }
    # Waking up every second repeats a lost query.
    my $interval = $seconds < 1 ? $seconds : 1;
    my ($count, $left) = select $readable, $writable, undef, $interval;
    $seconds -= $interval - $left;
    next if $count < 1;
    for my $target (grep { vec $readable | $writable, fileno $pending{$_}, 1 } keys %pending) {
        my $socket = delete $pending{$target};
        report($target, unpack 'i', getsockopt $socket, SOL_SOCKET, SO_ERROR);
        close $socket;
    }
}
print "$_ connection timed out\n" for keys %pending;
