# Reads a host, all but its services, in sections: one process, as each takes its time.
# Before this text stand identity.pl, the files that its lists need, and these names:
#   $nonce marks sections, $seconds is the time of one, $missing the status for what is not there,
#   $shown how much of a file is read to be shown, %asked the items of each list,
#   $state and $run are hacluster's directories.
open STDERR, '>', '/dev/null';

# Where a disk or a directory of users does not answer, the alarm ends all: what was not
# said is unknown.
sub section {
    my ($name, $read, @asked) = @_;
    # Each write wakes sshd: one comes only before a section that may hang.
    if ($name !~ /^(identity|debts|ledger|packages|sysctls)$/) { local $| = 1 }
    print "$nonce begin $name\n";
    alarm $seconds + 1;
    my $status = $read->(@asked);
    print "\n$nonce end $name $status\n";
}

sub lines { open my $file, '<', $_[0] or return; chomp(my @lines = <$file>); @lines }
sub first { (lines @_)[0] // '' }
sub print_match { print map { "$_\n" } first($_[0]) =~ $_[1]; 0 }
sub names { opendir my $folder, $_[0] or return; sort grep { !/^\./ } readdir $folder }

# How a piece of work ended: 0, 1 where it died, 124 where its time ran out.
sub in_time {
    local $SIG{ALRM} = sub { die "late\n" };
    my $status = eval { alarm $seconds; $_[0]->(); 0 } // ($@ eq "late\n" ? 124 : 1);
    alarm($status == 124 ? 1 : $seconds);
    return $status;
}

our $complaints; # whether those of a program are read too

# Its status, as timeout(1) gives it. An alarm outlives exec.
sub program {
    my $child = open(my $said, '-|') // return 1;
    if (!$child) {
        alarm $seconds;
        open STDERR, '>&', \*STDOUT if $complaints;
        exec @_ or exit 127;
    }
    my $late = in_time sub { while (my $line = <$said>) { print $line } };
    close $said;
    return $late || $? == 14 ? 124 : $? & 127 ? 128 + ($? & 127) : $? >> 8;
}

# Units that owe a restart; a debt that a power cut left empty is one.
sub debts {
    my $folder = "$state/debt";
    print map { -f "$folder/$_" ? "$_=" . (first("$folder/$_") || 'restart') . "\n" : () } names $folder;
    return 0;
}

sub ledger {
    return 0 if !-e "$state/ledger.json";
    for ("$state/ledger.json", grep { -e } "$state/ledger.key") {
        open my $file, '<', $_ or return 1;
        local $/;
        print <$file>;
    }
    return 0;
}

sub users {
    for (@_) {
        my ($name, undef, $uid, $gid, undef, undef, undef, $home, $shell) = getpwnam $_ or next;
        print "$name:x:$uid:${gid}::$home:$shell\n";
    }
    return 0;
}

sub groups {
    for (@_) {
        my ($name, undef, $gid, $members) = getgrnam $_ or next;
        print "$name:x:$gid:", $members =~ tr/ /,/r, "\n";
    }
    return 0;
}

my %types = (0100000 => 'regular file', 0040000 => 'directory', 0120000 => 'symbolic link');

sub paths {
    my (%users, %groups);
    for (@_) {
        my (undef, undef, $mode, undef, $uid, $gid) = lstat or do { print "stat: $_: $!\n"; next };
        my $user = $users{$uid} //= getpwuid($uid) // $uid;
        my $group = $groups{$gid} //= getgrgid($gid) // $gid;
        my $type = $types{$mode & 0170000} // 'other';
        my $target = -l _ ? ' -> ' . readlink : '';
        printf "%s|%04o|%s|%s|%s%s\n", $type, $mode & 07777, $user, $group, $_, $target;
    }
    return 0;
}

# A line for each file: device, inode, size, mtime and ctime; then its name.
sub stamps {
    our $follows_links;
    my $fstatat = call_number(x86_64 => 262, aarch64 => 79) or do {
        open my $stamps, '-|', 'stat', $follows_links ? '-Lc' : '-c', '%d:%i:%s:%.9Y:%.9Z %n', '--', @_;
        return <$stamps>;
    };
    # fstatat(2), AT_FDCWD, AT_SYMLINK_NOFOLLOW. Perl's own lstat has whole seconds.
    my $answer = "\0" x 144;
    return map { syscall($fstatat, -100, $_, $answer, $follows_links ? 0 : 0x100) ? ()
        : sprintf "%u:%u:%d:%d.%09d:%d.%09d %s\n", unpack('Q2 @48 q @88 q4', $answer), $_ } @_;
}

# Hashes only regular files, because reading a pipe would never end. A download can be large, so its
# recorded checksum is used while its inode, size and timestamps are unchanged.
sub hashes {
    my %asked = map { $_ => 1 } @_;
    my @written = grep { $asked{ $_->[2] } } map { [split / /, $_, 3] } lines "$state/sums";
    my %now = map { $_ => 1 } @written ? stamps(map { $_->[2] } @written) : ();
    for (grep { $now{"$_->[0] $_->[2]\n"} } @written) {
        print "$_->[1]  $_->[2]\n";
        delete $asked{ $_->[2] };
    }
    local $complaints = 1;
    my $worst = 0;
    my @files = grep { $asked{$_} && -f } @_;
    while (my @some = splice @files, 0, 5000) {
        my $status = program 'sha256sum', '--', @some;
        $worst = $status if $status > $worst;
    }
    return $worst;
}

sub packages {
    return program 'dpkg-query', '-W',
        '-f=${Package}|${db:Status-Abbrev}|${Version}|${db-fsys:Last-Modified}\n', @_;
}

sub units {
    my @properties = qw(Id Names LoadState ActiveState SubState UnitFileState NeedDaemonReload
        StateChangeTimestamp FragmentPath DropInPaths ExecMainStartTimestamp);
    return program 'systemctl', 'show', '-p', join(',', @properties), '--', @_;
}

# The rest of each is of no use: the first line counts. A dot in a name is a slash below
# /proc/sys, and the other way.
sub sysctls {
    for (@_) {
        open my $file, '<', '/proc/sys/' . tr{./}{/.}r or next;
        chomp(my $value = <$file> // '');
        print "$_=$value\n";
    }
    return 0;
}

# In the order in which they were asked.
sub each_one {
    my ($read, @asked) = @_;
    for my $index (0 .. $#asked) {
        print "$nonce item $index\n";
        my $status = $read->($asked[$index]);
        print "\n$nonce done $status\n";
    }
    return 0;
}

sub content {
    return -e $_[0] ? 1 : $missing if !-f $_[0];
    open my $file, '<', $_[0] or return 1;
    defined read $file, my $text, $shown or return 1;
    print $text;
    return 0;
}

# Enough names to say why a directory stays.
sub entry_names {
    return $missing if !-d $_[0];
    opendir my $folder, $_[0] or return 1;
    my @names = grep { !/^\.\.?$/ } readdir $folder;
    print join "\n", splice @{ [sort @names] }, 0, 100;
    return 0;
}

section 'identity', \&identity;
section 'debts', \&debts;
section 'ledger', \&ledger;
# The last ones ask disks and directories of users.
my @lists = (
    [packages => \&packages],
    [units => \&units],
    [sysctls => \&sysctls],
    [users => \&users],
    [groups => \&groups],
    [paths => \&paths],
    [contents => sub { each_one \&content, @_ }],
    [entries => sub { each_one \&entry_names, @_ }],
    [hashes => \&hashes],
);
section @$_, @{ $asked{ $_->[0] } } for grep { $asked{ $_->[0] } } @lists;
