# Prints each command of PgBouncer's console that would undo a PAUSE, KILL or DISABLE. Argument: the port.
# The node may lack psql. The console accepts PgBouncer's own Unix user without a password.
exit if -l '/run/systemd/units/invocation:pgbouncer-pause.service' || main::switch_user('postgres');
# AF_UNIX and SOCK_STREAM are both 1.
socket my $console, 1, 1, 0 or exit;
connect $console, pack 'S Z108', 1, "/run/postgresql/.s.PGSQL.$ARGV[0]" or exit;
my $request = sub {
    my ($type, $body) = @_;
    syswrite $console, $type . pack('N', 4 + length $body) . $body;
    my (@columns, @rows);
    while (read $console, my $header, 5) {
        my ($kind, $length) = unpack 'a N', $header;
        read $console, my $message, $length - 4;
        last if $kind eq 'Z';
        @columns = unpack 'n/(Z* x18)', $message if $kind eq 'T';
        # A null value has the length -1.
        @{ $rows[@rows] }{@columns} = unpack 'n/(N/a)', $message =~ s/\xff{4}/\0\0\0\0/gr if $kind eq 'D';
    }
    return @rows;
};
$request->('', pack('N', 3 << 16) . "user\0pgbouncer\0database\0pgbouncer\0\0");
print "RESUME\n" if grep { $_->{key} eq 'active' && $_->{value} eq 'no' } $request->('Q', "SHOW STATE\0");
for my $database ($request->('Q', "SHOW DATABASES\0")) {
    my $name = $database->{name} =~ s/"/""/gr =~ s/(.*\W.*)/"$1"/r;
    print "RESUME $name\n" if $database->{paused};
    print "ENABLE $name\n" if $database->{disabled};
}
