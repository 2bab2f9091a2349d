# The work of the probe's jobs. Each function runs in a job's own process, and returns an exit status.

# The shell handles a name that is not a program, such as a built-in. The time limits of curl grow with the probe's.
sub execute {
    return execute_in_python(@_) if $::modules{ $_[0] };
    @_ = map { $_ && $_[$_ - 1] eq '-m' ? $_[$_] =~ s/^\d+$/extended($&)/er : $_[$_] } 0 .. $#_ if $_[0] eq 'curl';
    system { $_[0] } @_;
    system 'sh', '-c', '"$@"', 'sh', @_ if $? == -1;
    return $? == -1 ? 126 : exit_status();
}

# Runs one of hacluster's own Perl programs as `perl -e` would.
sub evaluate {
    (my $program, @ARGV) = @_;
    return eval "package Query; $program; 1" ? 0 : 255;
}

sub silently {
    open my $output, '>&', \*STDOUT or die;
    open STDOUT, '>', '/dev/null';
    my $status = $_[0]->();
    open STDOUT, '>&', $output;
    return $status;
}

# A second process writes the text, because a pipe may be smaller.
sub set_input {
    pipe my $input, my $writer or die;
    if (!(fork // die)) {
        close $input;
        print $writer $_[0];
        exit;
    }
    open STDIN, '<&', $input or die;
    return 0;
}

sub switch_user {
    my (undef, undef, $uid, $gid, undef, undef, undef, $home) = getpwnam $_[0] or return 1;
    ($(, $)) = ($gid, "$gid $gid");
    ($<, $>) = ($uid, $uid);
    %ENV = (HOME => $home, PATH => $ENV{PATH});
    chdir '/';
    return $< == $uid && $> == $uid ? 0 : 1;
}

sub is_read_only {
    my %topmost = map { (split)[4, 5] } lines('/proc/self/mountinfo');
    return %topmost && !grep { !/^ro\b/ } values %topmost;
}

# Prints the public key of a private key file, as DER in hex. hacluster's own keys contain it, which saves starting
# openssl. For a file that is not a private key, the output is empty.
sub public_key {
    my ($path) = @_;
    return -e $path ? 1 : $missing if !-f $path;
    open my $file, '<', $path or return 1;
    read $file, my $pem, 1024;
    my ($text) = $pem =~ m{\A-----BEGIN PRIVATE KEY-----\n([A-Za-z0-9+/\n]+)(?:=\n)?-----END PRIVATE KEY-----\n?\z};
    # perl-base has no Base64 module, but uuencoding differs only in its alphabet and a length prefix.
    $text =~ tr{A-Za-z0-9+/\n}{ -_}d;
    my $hex = unpack 'H*', join '', map { unpack 'u', chr(32 + length() * 3 / 4) . $_ } $text =~ /.{1,60}/g;
    my ($p256, $p384) = qw(301306072a8648ce3d020106082a8648ce3d030107 301006072a8648ce3d020106052b81040022);
    if ($hex =~ /^308187020100${p256}046d306b0201010420.{64}a144(034200.{130})$/) {
        print "3059$p256$1";
    } elsif ($hex =~ /^3081b6020100${p384}04819e30819b0201010430.{96}a164(036200.{194})$/) {
        print "3076$p384$1";
    } else {
        open my $der, '-|', qw(openssl pkey -passin pass: -pubout -outform DER -in), $path or return 1;
        print unpack 'H*', join '', <$der>;
    }
    return 0;
}

# Prints what hac_change_times prints for the paths and their direct entries.
sub change_times {
    my @paths = @_;
    my %before = map { reverse split / /, $_, 2 } lines("$state/comment-changes");
    my @stamps = do { local our $follows_links = 1; stamps(@paths) };
    for my $path (@paths) {
        opendir my $directory, $path or next;
        push @stamps, stamps(map { $path =~ s{/?$}{/}r . $_ } grep { !/^\.\.?$/ } readdir $directory);
    }
    # find(1) prints ten decimals.
    my @times = map { /^(?:\d+:){3}([-\d.]+):([\d.]+) (.*)/ ? (["${1}0", $3], ["${2}0", $3]) : () } @stamps;
    print sort { $a <=> $b or $a cmp $b } map { ($before{"@$_"} // $_->[0]) . " $_->[1]\n" } @times;
    return 0;
}

# Prints the body of a response from an HTTP server on a Unix socket (AF_UNIX and SOCK_STREAM are 1). With HTTP/1.0, the
# body is not chunked.
sub print_response {
    my ($path, $target) = @_;
    socket(my $server, 1, 1, 0) or return 7;
    connect $server, pack 'S Z108', 1, $path or return 7;
    syswrite $server, "GET $target HTTP/1.0\r\n\r\n";
    my ($head, $body) = split /\r\n\r\n/, join('', <$server>), 2;
    print $body;
    return $head =~ m{^HTTP/\S+ 200} ? 0 : 22;
}
