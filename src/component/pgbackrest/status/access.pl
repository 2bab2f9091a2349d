# Prints why pgBackRest could not archive WAL or take a backup from this node. Argument: the stanza.
exit if !-e '/etc/pgbackrest/pgbackrest.conf' || main::switch_user('postgres');
my $spool = '/var/spool/pgbackrest';
print("unwritable $spool\n"), exit if grep { -e && !-w } $spool, glob "$spool/*.lock $spool/archive";
print("stopped $1\n"), exit if (glob "$spool/*.stop")[0] =~ m{([^/]*)\.stop$};
my $child = open(my $output, '-|') // die;
if (!$child) {
    open STDERR, '>&', \*STDOUT;
    exec qw(pgbackrest --io-timeout=4 repo-ls), "--stanza=$ARGV[0]", "archive/$ARGV[0]" or exit;
}
my ($error) = map { /ERROR: \[\d+\]: (.{1,300})/ } <$output> or exit;
exit 124 if $error =~ /timeout/;
print "failed $error\n";
