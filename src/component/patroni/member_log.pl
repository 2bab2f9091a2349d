# Prints the state of Patroni's pre_promote hook on one line, and the member's latest error on another.
# The hook itself is never run here, because a user's hook may fence another host.
open my $config, '<', '/etc/patroni/config.yml' or exit;
my ($hook) = map { /^ *pre_promote: *["']?([^\s"']+)/ } <$config>;
open my $journal, '-|', qw(journalctl -q -o cat -u patroni.service --since -5min -n 200) or exit;
my ($status, $error);
for (<$journal>) {
    $status = $1 if /pre_promote script .* exited with (-?\d+)$/;
    # Patroni replaces a slot that has lost its WAL. The slot's brief absence must not hide the cause.
    next if /replication slot "\w+" does not exist/ && $error =~ /has already been removed|can no longer access/;
    $error = $1 if /(?:FATAL|PANIC):  (?!the database system|terminating|password auth|no pg_hba)(.{1,300})/;
    $error = $1 if /(?:CRITICAL: |ERROR: (?=Failed to rewind)|^(?:Permission|OS)Error: |LOG:  (?=restored log file))(.{1,300})/;
}
print $hook =~ m{^/} && !-x $hook ? "missing $hook" : $status ? "failed $hook $status" : '', "\n$error\n";
