# Opens TCP connections in parallel and prints `ADDRESS:PORT RESULT` for each.
# Arguments: the source address, the timeout in seconds, and one ADDRESS:PORT per connection.
#
# A connection is reset before the last packet of its handshake is sent. The service therefore never
# accepts it, and logs no failed TLS handshake.
use strict;
use Errno qw(EINPROGRESS);
use Fcntl qw(F_SETFL O_NONBLOCK);
use Socket qw(:DEFAULT IPPROTO_TCP TCP_QUICKACK);

my ($source, $seconds, @targets) = @ARGV;
my %pending;

sub report {
    my ($target, $errno) = @_;
    local $! = $errno;
    print "$target ", ($errno ? lcfirst "$!" : 'open'), "\n";
}

for my $target (@targets) {
    my ($address, $port) = split /:/, $target;
    socket my $socket, AF_INET, SOCK_STREAM, 0 or die "cannot create a socket: $!\n";
    fcntl $socket, F_SETFL, O_NONBLOCK;
    setsockopt $socket, IPPROTO_TCP, TCP_QUICKACK, 0;
    setsockopt $socket, SOL_SOCKET, SO_LINGER, pack 'i i', 1, 0;
    # Firewalls admit a node by its inventory address. Behind NAT, the node does not have that
    # address, so the call fails and the kernel chooses the source.
    bind $socket, pack_sockaddr_in(0, inet_aton($source));
    if (connect($socket, pack_sockaddr_in($port, inet_aton($address))) || $! == EINPROGRESS) {
        $pending{$target} = $socket;
    } else {
        report($target, $! + 0);
    }
}

while (%pending && $seconds > 0) {
    my $writable = '';
    vec($writable, fileno $_, 1) = 1 for values %pending;
    (my $count, $seconds) = select undef, $writable, undef, $seconds;
    next if $count < 1;
    for my $target (grep { vec $writable, fileno $pending{$_}, 1 } keys %pending) {
        my $socket = delete $pending{$target};
        report($target, unpack 'i', getsockopt $socket, SOL_SOCKET, SO_ERROR);
        close $socket;
    }
}
print "$_ connection timed out\n" for keys %pending;
