# Prints the JSON of `pgbackrest info` as lines. It is included between single quotes, so it has none.
#   status CODE MESSAGE
#   progress PERCENT
#   backup LABEL TYPE STOP_TIME FIRST_WAL LAST_WAL DATABASE_ID good|corrupt|damaged
#   file PATH      a file with page checksum errors, only with --set
use strict;
use JSON::PP;
my $stanzas = eval { local $/; JSON::PP->new->loose->decode(<STDIN>) } or exit 1;
for my $stanza (@$stanzas) {
    my $message = $stanza->{repo}[0]{status}{message} // $stanza->{status}{message} // "";
    print "status $stanza->{status}{code} ", substr($message =~ s/[^ -~]+/ /gr, 0, 200), "\n";
    my $lock = $stanza->{status}{lock}{backup};
    printf "progress %d\n", 100 * $lock->{"size-cplt"} / $lock->{size} if $lock->{held} && $lock->{size};
    for (@{ $stanza->{backup} }) {
        my @wal = map { $_ // "-" } @{ $_->{archive} }{qw(start stop)};
        my $state = $_->{annotation}{spoiled} ? "corrupt" : $_->{error} ? "damaged" : "good";
        print "backup $_->{label} $_->{type} $_->{timestamp}{stop} @wal $_->{database}{id} $state\n";
        print "file $_\n" for @{ $_->{"error-list"} // [] };
    }
}
