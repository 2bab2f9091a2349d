# Reads dpkg's list of packages, and answers in the words of dpkg-query, whose start takes 3 ms.
# That program has the last word wherever a package is neither well installed nor unknown.

my %ABBREVIATED = ('install ok installed' => 'ii ', 'hold ok installed' => 'hi ');

# show_packages FOLDER NAME...: a line for each that is there. Dies where dpkg-query knows better.
sub show_packages {
    my ($folder, @names) = @_;
    # dpkg is at work, or was cut: the list lacks its newest changes.
    die if () = names("$folder/updates");
    open my $file, '<', "$folder/status" or die;
    my $all = do { local $/; "\n\n" . <$file> . "\n\n" };
    return join '', map { show_package($folder, \$all, $_) } @names;
}

sub show_package {
    my ($folder, $all, $name) = @_;
    $name =~ /^[a-z0-9.+-]+\z/ or die;
    my $head = "\nPackage: $name\n";
    (my $at = index $$all, $head) >= 0 or return;
    # It is there for two architectures.
    index($$all, $head, $at + 1) < 0 or die;
    my %field = substr($$all, $at, index($$all, "\n\n", $at) - $at) =~ /^([\w-]+): (.*)/mg;
    my $list = $field{'Multi-Arch'} eq 'same' ? "$name:$field{Architecture}" : $name;
    my $unpacked = (stat "$folder/info/$list.list")[9] // die;
    return join('|', $name, $ABBREVIATED{ $field{Status} } // die, $field{Version}, $unpacked) . "\n";
}
