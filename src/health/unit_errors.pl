# Prints the last error in the log of each of the given services that does not run.
for my $unit (grep { /\.service$/ && !-l "/run/systemd/units/invocation:$_" } @ARGV) {
    open my $journal, '-|', qw(journalctl -q -o cat -b -n 60), "_SYSTEMD_UNIT=$unit" or exit;
    my $line = (grep { /^\S/ && /panic|fatal|error|cannot|denied|exist/i } <$journal>)[-1] // next;
    $line = join ': ', $line =~ /"(?:msg|error)":"((?:\\.|[^"])*)"/g if $line =~ /^\{/;
    print "$unit ", $line =~ /(.{0,200})/, "\n";
}
