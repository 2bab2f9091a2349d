# The only reader of the JSON of `pgbackrest info`. It is included between single quotes, so it has none.
# With the argument `json`, it prints one object for each stanza. Otherwise it prints these lines:
#   status CODE MESSAGE
#   system IDENTIFIER
#   progress PERCENT
#   segments COUNT the number of WAL segments that share the middle part of their name
#   backup LABEL TYPE STOP_TIME FIRST_WAL LAST_WAL DATABASE_ID good|corrupt|damaged
#   file PATH      a file with page checksum errors, only with --set
use strict;
use JSON::PP;

# pgBackRest sets `error` for page checksum errors, and the backup script annotates corrupt backups.
sub backup {
    +{  label => $_->{label}, kind => $_->{type}, completed => $_->{timestamp}{stop}, database => $_->{database}{id},
        first_wal => $_->{archive}{start}, last_wal => $_->{archive}{stop},
        start_lsn => $_->{lsn}{start}, stop_lsn => $_->{lsn}{stop},
        size => $_->{info}{size} // 0, stored => $_->{info}{repository}{delta} // 0, references => $_->{reference} // [],
        is_damaged => $_->{error} ? \1 : \0, is_corrupt => $_->{annotation}{spoiled} ? \1 : \0,
        damaged_files => $_->{"error-list"} // [], tablespaces => [map { $_->{destination} } @{ $_->{tablespace} // [] }] }
}

# A backup names its first segment and a position in it. That gives the segment size, which is usually 16 MB.
sub segments {
    my @samples = grep { $_->[0] && $_->[1] } map { [@$_{qw(start_lsn first_wal)}] } @_;
    for my $bits (24, 20 .. 30) {
        return 1 << (32 - $bits) unless grep { hex($_->[0] =~ s|.*/||r) >> $bits != hex substr $_->[1], 16 } @samples;
    }
    256;
}

my $stanzas = eval { local $/; JSON::PP->new->loose->decode(<STDIN>) } or exit 1;
for my $stanza (@$stanzas) {
    my ($code, $lock) = ($stanza->{status}{code}, $stanza->{status}{lock}{backup});
    my $catalog = {
        state => $code =~ /^[02]$/ ? "readable" : $code =~ /^[13]$/ ? "empty" : "unreadable",
        message => $stanza->{repo}[0]{status}{message} // $stanza->{status}{message} // "",
        progress => $lock->{held} ? int(100 * $lock->{"size-cplt"} / ($lock->{size} || 1)) : undef,
        databases => [map { +{ id => $_->{id}, version => $_->{version}, system_id => "" . $_->{"system-id"} } } @{ $stanza->{db} }],
        backups => [map { backup } @{ $stanza->{backup} }],
    };
    if (@ARGV) { print JSON::PP->new->encode($catalog), "\n"; next }
    print "status $code ", substr($catalog->{message} =~ s/[^ -~]+/ /gr, 0, 200), "\n";
    print "system $_->{system_id}\n" for $catalog->{databases}[-1] // ();
    print "progress $catalog->{progress}\n" if $lock->{held} && $lock->{size};
    print "segments ", segments(grep { $_->{database} == $catalog->{backups}[-1]{database} } @{ $catalog->{backups} }), "\n";
    for (@{ $catalog->{backups} }) {
        my @columns = map { $_ // "-" } @$_{qw(label kind completed first_wal last_wal database)};
        print "backup @columns ", ${ $_->{is_corrupt} } ? "corrupt" : ${ $_->{is_damaged} } ? "damaged" : "good", "\n";
        print "file $_\n" for @{ $_->{damaged_files} };
    }
}
