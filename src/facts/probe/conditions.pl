# The conditions of declared checks. Each function returns 0 if its condition holds.

sub check_lines {
    my ($path, $pattern) = @_;
    -f $path && open my $file, '<', $path or return 1;
    while (my $line = <$file>) {
        chomp $line;
        return 0 if $line =~ /(?:$pattern)/;
    }
    return 1;
}

sub check_copy {
    my @files = map { -f && open my $file, '<', $_ or return 1; $file } @_;
    while (1) {
        my ($one, $other) = map { defined read $_, my $block, 1 << 16 or return 1; $block } @files;
        return 1 if $one ne $other;
        return 0 if $one eq '';
    }
}

sub check_address {
    my $child = open(my $listing, '-|') // die;
    addresses(), exit if !$child;
    return (grep { / \Q$_[0]\E$/ } <$listing>) ? 0 : 1;
}

# The kernel lists the listening sockets (state 0A) first.
sub check_listener {
    for my $table (qw(tcp tcp6)) {
        open my $sockets, '<', "/proc/net/$table" or next;
        readline $sockets;
        while (readline($sockets) =~ /^ *\d+: \w+:(\w+) \S+ 0A /) {
            return 0 if hex $1 == $_[0];
        }
    }
    return 1;
}

# Connects to an IPv4 address, and sends the HTTP request if there is one. The statuses are those of curl.
sub check_server {
    my ($address, $port, $limit, $request) = @_;
    local @SIG{qw(ALRM PIPE)} = (sub { die }, 'IGNORE');
    my $status = eval {
        alarm extended($limit);
        # AF_INET is 2, and SOCK_STREAM is 1.
        socket my $server, 2, 1, 0 or return 7;
        connect $server, pack 'S n C4 x8', 2, $port, split /\./, $address or return 7;
        return 0 if !defined $request;
        syswrite $server, $request;
        my ($code) = readline($server) =~ m{^HTTP/\S+ (\d{3})} or return 52;
        my $length;
        while ((my $header = readline $server) =~ /\S/) { $length = $1 if $header =~ /^content-length:\s*(\d+)/i }
        while ($length // 1) {
            my $count = read $server, my $body, $length && $length < 1 << 16 ? $length : 1 << 16 or last;
            $length &&= $length - $count;
        }
        $code >= 400 ? 22 : $length ? 18 : 0;
    } // 28;
    alarm 0;
    return $status;
}

# Succeeds if the directory of a path has an entry that starts with the path's name and the suffix.
sub has_suffixed {
    my ($directory, $name) = "$_[0]$_[1]" =~ m{(.*/)(.*)}s;
    return (grep { index($_, $name) == 0 } names($directory)) ? 0 : 1;
}
