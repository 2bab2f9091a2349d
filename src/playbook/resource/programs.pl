# Prints the SHA-256 of the paths and texts of an installed package. A file that its users cannot read, or that others
# can write, changes the result. Argument: the package's directory.
use strict;
chdir $ARGV[0] or exit;
my @pending = ('hacluster_node');
my %contents = map { ((stat)[2] & 07777) == 0755 ? () : ("$_ mode" => '') } qw(. .. ../programs);
while (my $path = pop @pending) {
    my (undef, undef, $mode, undef, $owner) = lstat $path;
    $contents{"$path mode"} = '' if $owner != $> || $mode != 040755 && $mode != 0100644;
    push @pending, map { "$path/$_" } grep { $_ ne '__pycache__' } main::names($path) if -d _;
    next if !-f $path;
    open my $file, '<', $path or exit 1;
    read $file, $contents{$path}, -s $file;
}
open my $hasher, '|-', 'sha256sum' or exit 1;
print $hasher map { "$_\0$contents{$_}\0" } sort keys %contents;
close $hasher or exit 1;
