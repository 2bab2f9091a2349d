# Reads a host, all but its services, in sections: one process, as each takes its time.
# Arguments: the word that marks sections, the seconds that one may take, the status for what
# is not there, and how much of a file is read to be shown.
# Standard input: after an empty item the name of a list, then its items.
my ($nonce, $seconds, $missing, $shown) = @ARGV;
my ($state, $run) = ('/var/lib/hacluster', '/run/hacluster');

# Where a disk or a directory of users does not answer, the alarm ends all: what was not
# said is unknown.
sub section {
    my ($name, $read, @asked) = @_;
    print "$nonce begin $name\n";
    alarm $seconds + 1;
    my $status = $read->(@asked);
    print "\n$nonce end $name $status\n";
    local $| = 1; # sends it whole: each write wakes sshd
}

sub lines { open my $file, '<', $_[0] or return; chomp(my @lines = <$file>); @lines }
sub first { (lines @_)[0] // '' }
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

sub identity {
    my %system = map { /^(\w+)=["']?(.*?)["']?$/ } lines '/etc/os-release';
    my %memory = map { /^(\w+):\s*(\d+)/ } lines '/proc/meminfo';
    my $cpus = 0;
    for (map { /^Cpus_allowed_list:\s*(.*)/ ? split /,/, $1 : () } lines '/proc/self/status') {
        $cpus += /(\d+)-(\d+)/ ? $2 - $1 + 1 : 1;
    }
    print "os=$system{ID}\nos_version=$system{VERSION_ID}\ncodename=$system{VERSION_CODENAME}\n",
        "cpus=$cpus\nmemory_kib=$memory{MemTotal}\ntime=", time, "\n",
        map { "$_->[0]=" . first($_->[1]) . "\n" } ['hostname', '/proc/sys/kernel/hostname'],
        ['arch', '/proc/sys/kernel/arch'], ['machine_id', '/etc/machine-id'],
        ['boot_id', '/proc/sys/kernel/random/boot_id'], ['fence', "$state/fence"];
    print "container=yes\n" if -e '/run/systemd/container';
    print "systemd=yes\n" if -d '/run/systemd/system';
    print "watchdog=yes\n" if -e '/dev/watchdog';
    print map { /^CapBnd:\s*(.*)/ ? "caps=$1\n" : () } lines '/proc/1/status';
    print map { -d "/sys/class/net/$_" ? "interface=$_\n" : () } names '/sys/class/net';
    runs();
    disks();
    open my $addresses, '-|', 'ip', '-o', 'addr', 'show';
    print map { /^\d+: (\S+)\s+\S+ (\S+)/ ? "address=$1 $2\n" : () } <$addresses>;
    return 0;
}

# Who holds the lock, and the batch that runs, if one does (flock(2): LOCK_SH | LOCK_NB).
sub runs {
    my ($holder, $who) = split ' ', first("$run/holder"), 2;
    print "holder=$who\nheld_since=", (stat "$run/holder")[9], "\n" if $holder && -d "/proc/$holder";
    my $batch = (lines "$run/running")[1] // return;
    open my $lock, '<', "$run/step.lock" or return;
    print "running=$batch\n" if !flock $lock, 5;
}

# Data may have a disk of its own.
sub disks {
    my @points = qw(/ /etc /var/lib /run);
    my @mounts;
    for (lines '/proc/1/mounts') {
        my (undef, $point, undef, $options) = split ' ';
        push @points, $point if $point =~ m|^/var/lib/[^/]+$|;
        push @mounts, "mount=$point $options\n" if $point =~ m{^/(etc|var|run|var/lib(/[^/]+)?)?$};
    }
    program 'stat', '-f', '-c', 'disk=%n %a %S %c %d %b', @points;
    print @mounts;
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
        my $user = $users{$uid} //= getpwuid $uid // 'UNKNOWN';
        my $group = $groups{$gid} //= getgrgid $gid // 'UNKNOWN';
        my $type = $types{$mode & 0170000} // 'other';
        my $target = -l _ ? ' -> ' . readlink : '';
        printf "%s|%04o|%s|%s|%s%s\n", $type, $mode & 07777, $user, $group, $_, $target;
    }
    return 0;
}

# Of regular files: reading a pipe would never end. What was downloaded is large, and its
# sum was written down; that counts until anything about the file changes.
sub hashes {
    my %asked = map { $_ => 1 } @_;
    my @written = grep { $asked{ $_->[2] } } map { [split / /, $_, 3] } lines "$state/sums";
    if (@written) {
        open my $stamps, '-|', 'stat', '-c', '%d:%i:%s:%.9Y:%.9Z %n', '--', map { $_->[2] } @written;
        chomp(my @now = <$stamps>);
        my %now = map { $_ => 1 } @now;
        for (grep { $now{"$_->[0] $_->[2]"} } @written) {
            print "$_->[1]  $_->[2]\n";
            delete $asked{ $_->[2] };
        }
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

# units.pl stands before this text.
sub units {
    my @units = @_;
    my $status = in_time sub { print show_units('/run/systemd/private', @units) };
    return $status if $status != 1;
    return program 'systemctl', 'show', '-p', join(',', @PROPERTIES, $STARTED), '--', @units;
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

my (%asked, $list);
{
    local $/ = "\0";
    chomp(my @items = <STDIN>);
    while (@items) {
        my $item = shift @items;
        if ($item eq '') { $list = $asked{ shift @items } = [] } else { push @$list, $item }
    }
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
