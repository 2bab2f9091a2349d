# Prints `damaged` if etcd has just crashed because of the data in the given directory, which is named after the member.
my ($data) = @ARGV;
my $name = $data =~ s{.*/}{}r;
# A crash is irrelevant once the member joins with new data, or has started successfully.
exit if !-d "$data/member/wal" || -e "/run/hacluster/etcd-$name.initial";
open my $journal, '-|', qw(journalctl -q -o cat -n 500 --since -30s -u), "etcd-patroni\@$name" or exit;
my $crash = (grep { /^panic: |^fatal error: |"level":"(?:fatal|panic)"|^Started / } <$journal>)[-1];
exit if $crash =~ /^Started |permission denied|no space|read-only|input\/output|address already/i;
print "damaged\n" if $crash =~ /out of range|crc|corrupt|\bwal|snapshot|backend|database|page|fault$/i;
