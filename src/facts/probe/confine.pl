# Runs an untrusted guard in a sandbox. The caller must already be in a read-only mount namespace. The guard has no
# capabilities, no network and an empty /run. It cannot reach other processes, named Unix sockets or hardware devices,
# and each of its processes is limited to 1 GiB of memory. Prints `ready` once the sandbox is set up.

my %mount_flags = (ro => 1, nosuid => 2, nodev => 4, noexec => 8, remount => 32, bind => 1 << 12, recursive => 1 << 14,
    private => 1 << 18);

sub mount {
    my ($source, $target, $names, $type, $options) = @_;
    my $flags = 0;
    $flags |= $mount_flags{$_} for split ' ', $names;
    return syscall(call_number(x86_64 => 165, aarch64 => 40), $source, $target, $type //= 0, $flags, $options //= 0) == 0;
}

# Returns the paths of the Unix sockets in all network namespaces.
sub socket_paths {
    my (%is_listed, %paths);
    for my $process (grep { /^\d+$/ } names('/proc')) {
        my $namespace = readlink "/proc/$process/ns/net" // next;
        next if $is_listed{$namespace};
        $is_listed{$namespace} = my @sockets = lines("/proc/$process/net/unix");
        $paths{$_} = 1 for map { m{^(?:\S+ +){7}(/.*)} } @sockets;
    }
    %is_listed or die;
    return keys %paths;
}

sub replace_devices {
    mount('none', '/run', '', 'tmpfs', 'mode=0755,size=64k') && mkdir '/run/dev' or die;
    for (qw(null zero full random urandom)) {
        open(my $file, '>', "/run/dev/$_") && mount("/dev/$_", "/run/dev/$_", 'bind') or die;
    }
    symlink('/proc/self/fd', '/run/dev/fd') && symlink('fd/0', '/run/dev/stdin') or die;
    mount('/run/dev', '/dev', 'bind recursive') && mount('none', '/dev', 'remount bind ro') or die;
}

sub confine {
    my ($guard) = @_;
    my @sockets = socket_paths();
    my $unshare = call_number(x86_64 => 272, aarch64 => 97) or die;
    # CLONE_NEWNS, CLONE_NEWUTS, CLONE_NEWIPC, CLONE_NEWPID and CLONE_NEWNET.
    syscall($unshare, 0x6c020000) == 0 && mount('none', '/', 'private recursive') or die;
    if (my $child = fork // die) {
        waitpid $child, 0;
        return exit_status();
    }
    mount('none', '/proc', 'ro nosuid nodev noexec', 'proc') or die;
    !-S $_ || mount('/dev/null', $_, 'bind') || !-S $_ or die for @sockets;
    replace_devices();
    mount('none', '/run', 'ro', 'tmpfs', 'size=64k') && is_read_only() or die;
    exec qw(setpriv --pdeathsig=KILL --bounding-set=-all --inh-caps=-all --no-new-privs sh -c),
        'ulimit -v 1048576; echo ready; exec sh -c "$1" </dev/null >/dev/null 2>&1', 'sh', $guard or die;
}
