# What a host says of itself. Each probe asks this, so no program is started for it.

sub identity {
    my %system = map { /^(\w+)=["']?(.*?)["']?$/ } lines('/etc/os-release');
    my %memory = map { /^(\w+):\s*(\d+)/ } lines('/proc/meminfo');
    my $cpus = 0;
    for (map { /^Cpus_allowed_list:\s*(.*)/ ? split /,/, $1 : () } lines('/proc/self/status')) {
        $cpus += /(\d+)-(\d+)/ ? $2 - $1 + 1 : 1;
    }
    print "os=$system{ID}\nos_version=$system{VERSION_ID}\ncodename=$system{VERSION_CODENAME}\n",
        "cpus=$cpus\nmemory_kib=$memory{MemTotal}\ntime=", time, "\n",
        map { "$_->[0]=" . first($_->[1]) . "\n" } ['hostname', '/proc/sys/kernel/hostname'],
        ['arch', '/proc/sys/kernel/arch'], ['machine_id', '/etc/machine-id'],
        ['boot_id', '/proc/sys/kernel/random/boot_id'], ['fence', "$state/fence"];
    print map { /^btime (\d+)/ ? "booted_at=$1\n" : () } lines('/proc/stat');
    print "container=yes\n" if -e '/run/systemd/container';
    print "systemd=yes\n" if -d '/run/systemd/system';
    print "watchdog=yes\n" if -e '/dev/watchdog';
    # The capabilities of an unprivileged container do not extend to the machine's clock.
    my $is_unprivileged = grep { !/^\s*0\s+0\s+4294967295$/ } lines('/proc/self/uid_map');
    print map { /^CapBnd:\s*(.*)/ ? 'caps=' . ($is_unprivileged ? 0 : $1) . "\n" : () } lines('/proc/1/status');
    print map { -d "/sys/class/net/$_" ? "interface=$_\n" : () } names('/sys/class/net');
    print map { first("/etc/ssh/$_") =~ /^(\S+ \S+)/ ? "ssh_key=$1\n" : () } grep { /^ssh_host_.*[.]pub$/ } names('/etc/ssh');
    runs();
    disks();
    hardware();
    addresses();
    return 0;
}

# Who holds the lock, and the batch that runs, if one does (flock(2): LOCK_SH | LOCK_NB).
sub runs {
    my ($holder, $who) = split ' ', first("$run/holder"), 2;
    print "holder=$who\nheld_since=", (stat "$run/holder")[9], "\n" if $holder && -d "/proc/$holder";
    my $batch = (lines("$run/running"))[1] // return;
    open my $lock, '<', "$run/step.lock" or return;
    print "running=$batch\n" if !flock $lock, 5;
}

# The number of a system call, of those given by machine. False where none fits.
sub call_number { length pack('P', undef) == 8 && {@_}->{ first('/proc/sys/kernel/arch') } }

# Data may have a disk of its own. One on the network may never answer: stat(1) waits for it.
sub disks {
    my @points = qw(/ /etc /var/lib /run);
    my $statfs = call_number(x86_64 => 137, aarch64 => 43);
    my @mounts;
    for (lines('/proc/1/mounts')) {
        my (undef, $point, $type, $options) = split ' ';
        next if $point !~ m{^/(etc|usr|var|run|var/lib(/[^/]+)?)?$};
        push @points, $point if $point =~ m{^/(usr$|var/lib/)};
        push @mounts, "mount=$point $options\n";
        $statfs = 0 if $type !~ /^(ext4|xfs|btrfs|tmpfs|overlay)$/;
    }
    program('stat', '-f', '-c', 'disk=%n %a %S %c %d %b', @points) if !$statfs;
    for my $point ($statfs ? @points : ()) {
        # statfs(2): f_bavail, f_frsize, f_files, f_ffree and f_blocks, of 8 bytes each.
        syscall($statfs, $point, my $answer = "\0" x 120) == 0 or next;
        print "disk=$point @{[ (unpack 'Q*', $answer)[4, 9, 5, 6, 2] ]}\n";
    }
    print @mounts;
    my %is_mounted = map { (split)[1] => 1 } lines('/proc/1/mounts');
    for my $point (grep { !$is_mounted{$_} } map { m{^\s*[^#\s]\S*\s+(/\S*?)/*\s} } lines('/etc/fstab')) {
        $point =~ s/\\([0-7]{3})/chr oct $1/ge;
        # The kernel lists a mount point without its symbolic links.
        print "unmounted=$point\n" if $point ne '/' && (stat $point)[0] == (stat "$point/..")[0];
    }
}

# rtnetlink(7): AF_NETLINK is 16, RTM_GETADDR 22, NLM_F_REQUEST | NLM_F_DUMP 0x301, RTM_NEWADDR 20.
sub addresses {
    socket my $kernel, 16, 3, 0 or return;
    syswrite $kernel, pack 'L S S x16', 24, 22, 0x301 or return;
    while (sysread $kernel, my $messages, 1 << 16) {
        while (my ($length, $type) = unpack 'L S', $messages) {
            return if $type != 20;
            address($kernel, substr $messages, 0, $length + -$length % 4, '');
        }
    }
}

# IFA_LOCAL (2) is its own where IFA_ADDRESS (1) is a peer's. netdevice(7): SIOCGIFNAME is 0x8910.
sub address {
    my ($socket, $message) = @_;
    my ($family, $index, $rest) = unpack 'x16 C x3 L a*', $message;
    my %attribute;
    while (my ($length, $type) = unpack 'S S', $rest) {
        $attribute{$type} = substr substr($rest, 0, $length + -$length % 4, ''), 4, $length - 4;
    }
    my $own = $attribute{2} // $attribute{1};
    my $text = { 2 => sprintf('%vd', $own), 10 => join ':', unpack '(H4)*', $own }->{$family} // return;
    ioctl $socket, 0x8910, my $card = pack 'x16 i x20', $index or return;
    print 'address=', unpack('Z16', $card), " $text\n";
}
