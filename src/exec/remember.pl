# Writes down the hashes of files, each with its stamp: device, inode, size, mtime and ctime.
# src/facts/host.pl believes a line while its file has that stamp.
# Argument: the list to write. Standard input: paths, a line each.
my ($list) = @ARGV;
unlink $list;
chomp(my @paths = <STDIN>);
# Reading a pipe would never end, and the stamp of a link says nothing about its target.
@paths = grep { lstat && -f _ && -s _ < 1 << 20 } @paths or exit;
open my $new, '>', "$list.new" or die;

# Stamps come before hashes: a later change then has a later ctime than the new list.
open my $stamps, '-|', 'stat', '-c', '%d:%i:%s:%.9Y:%.9Z %n', '--', "$list.new", @paths or die;
my %stamp = reverse map { /^(\S+) (.*)/ } <$stamps>;
sub changed { $stamp{ $_[0] } =~ /(\d+)\.(\d+)$/ && $2 > 0 ? $1 * 1_000_000_000 + $2 : 0 }

open my $hashes, '-|', 'sha256sum', '--', @paths or die;
while (<$hashes>) {
    my ($hash, $path) = /^(\w{64})  (.*)/ or next;
    # A second change in the clock's same tick would not show, nor one on a disk that keeps whole seconds.
    print $new "$stamp{$path} $hash $path\n" if changed($path) && changed($path) < changed("$list.new");
}
close $new and rename "$list.new", $list or die;
