# Prints the sources that chronyd uses, except those that only the other configuration files of the node name.
# This file is included between single quotes, so it has none.
sub sources_in {
    return map { /^\s*(?:server|pool|peer)\s+(\S+)/ ? ($1 => 1) : () } map { open my $file, "<", $_; <$file> } @_;
}
my @files = map { glob } qw(/etc/chrony/chrony.conf /etc/chrony/conf.d/*.conf /etc/chrony/sources.d/*.sources /run/chrony-dhcp/*.sources);
my %is_configured = sources_in(@files);
my %is_own = sources_in("/etc/chrony/conf.d/hacluster.conf");
my @sources = qx(chronyc -h 127.0.0.1 -c -N sources -a);
exit 1 if $?;
for (@sources) {
    my ($mode, undef, $name) = split /,/;
    print $mode eq "=" ? "peer" : "server", " $name\n" if $mode ne "#" && ($is_own{$name} || !$is_configured{$name});
}
