# Asks systemd about units over D-Bus, and answers in the words of `systemctl show`. That program
# fetches every property of a service, whichever are asked for: 13 ms for five units instead of 8.
# It has the last word wherever anything here is not as expected.
# The wire format: "Message Protocol" of the D-Bus specification. The names: org.freedesktop.systemd1(5).
# This text has no apostrophe, as steps carry it between two of them.

my @PROPERTIES = qw(Id Names LoadState ActiveState SubState UnitFileState NeedDaemonReload
    StateChangeTimestamp FragmentPath DropInPaths);
my $STARTED = "ExecMainStartTimestamp";
my $serial = 0;

# show_units SOCKET UNIT...: a block of lines for each unit. Dies where systemd does not tell all.
sub show_units { show(\&show_unit, @_) }

# The same, but a unit that systemd has not loaded is only inactive: loading takes 4 ms.
sub show_loaded { show(sub { is_loaded(@_) ? show_unit(@_) : "ActiveState=inactive\n" }, @_) }

sub show {
    my ($one, $socket, @units) = @_;
    local $SIG{PIPE} = "IGNORE";
    socket my $bus, 1, 1, 0 or die; # AF_UNIX, SOCK_STREAM
    connect $bus, pack "S Z108", 1, $socket or die;
    syswrite $bus, "\0AUTH EXTERNAL " . unpack("H*", $>) . "\r\nBEGIN\r\n";
    <$bus> =~ /^OK / or die;
    return join "\n", map { $one->($bus, $_) } @units;
}

sub is_loaded {
    my ($bus, $unit) = @_;
    return 1 if eval { call($bus, "/org/freedesktop/systemd1", "systemd1.Manager", "GetUnit", $unit) };
    return $@ =~ /NoSuchUnit/ ? 0 : die;
}

sub show_unit {
    my ($bus, $unit) = @_;
    my $path = "/org/freedesktop/systemd1/unit/" . $unit =~ s/([^a-zA-Z])/sprintf "_%02x", ord $1/ger;
    my $all = call($bus, $path, "DBus.Properties", "GetAll", "org.freedesktop.systemd1.Unit");
    my $text = "";
    for (@PROPERTIES) {
        # No text holds a zero byte, so none can pass for a key with its length.
        my $key = pack "V/a x", $_;
        (my $at = index $all, $key) >= 0 or die;
        $text .= "$_=" . variant($all, $at + length $key) . "\n";
    }
    return $text if $unit !~ /\.service$/;
    # It never ran. systemd would load such a unit anew for a second question.
    return "$text$STARTED=\n" if $text =~ /^StateChangeTimestamp=$/m;
    my $started = call($bus, $path, "DBus.Properties", "Get", "org.freedesktop.systemd1.Service", $STARTED);
    return "$text$STARTED=" . variant($started, 0) . "\n";
}

# The body of the reply. Signals may come before it.
sub call {
    my ($bus, $path, $interface, $method, @words) = @_;
    my $body = pack "x!4 V/a x" x @words, @words;
    my $fields = pack "C C/a x V/a x x!8" x 3 . "C C/a x C/a x",
        1, "o", $path, 2, "s", "org.freedesktop.$interface", 3, "s", $method, 8, "g", "s" x @words;
    syswrite $bus, pack "a C3 V2 V/a x!8 a*", "l", 1, 0, 1, length $body, ++$serial, $fields, $body;
    while (read($bus, my $head, 16) == 16) {
        my ($order, $type, $length, $before) = unpack "a C x2 V x4 V", $head;
        $order eq "l" or die;
        $before += -$before % 8;
        read($bus, my $rest, $before + $length) == $before + $length or die;
        return substr $rest, $before if $type == 2;
        $type == 4 or die $rest;
    }
    die;
}

sub variant {
    my ($body, $start) = @_;
    my ($type, $at) = unpack "\@$start C/a x .", $body;
    return plain(unpack "\@$at x!4 V/a", $body) if $type eq "s";
    return unpack("\@$at x!4 V", $body) ? "yes" : "no" if $type eq "b";
    return moment(unpack "\@$at x!8 Q<", $body) if $type eq "t";
    $type eq "as" or die;
    return join " ", map { plain($_) } unpack "(x!4 V/a x)*", unpack "\@$at x!4 V/a", $body;
}

# systemctl knows how other texts are quoted.
sub plain { $_[0] =~ m{\A[\w./:@-]*\z} ? $_[0] : die }

# Of microseconds since 1970.
sub moment {
    return "" if !$_[0];
    my ($second, $minute, $hour, $day, $month, $year, $weekday) = gmtime int $_[0] / 1e6;
    return sprintf "%s %d-%02d-%02d %02d:%02d:%02d UTC", qw(Sun Mon Tue Wed Thu Fri Sat)[$weekday],
        $year + 1900, $month + 1, $day, $hour, $minute, $second;
}
