# Prints why Patroni's pre_promote hook keeps this member from becoming the primary.
# The hook itself is never run here, because a user's hook may fence another host.
open my $config, '<', '/etc/patroni/config.yml' or exit;
my ($hook) = map { /^ *pre_promote: *["']?([^\s"']+)/ } <$config> or exit;
if ($hook =~ m{^/} && !-x $hook) {
    print "missing $hook\n";
    exit;
}
open my $journal, '-|', qw(journalctl -q -o cat -u patroni.service --since -5min -n 200) or exit;
my @statuses = map { /pre_promote script .* exited with (-?\d+)$/ } <$journal>;
print "failed $hook $statuses[-1]\n" if $statuses[-1];
