# Runs a probe so that it can neither write nor outlive us.
# Arguments: the seconds it may take; whether it may write, or nothing; its language, sh or perl.
# Standard input ends when the client or the connection does; $_ has the probe.
my ($limit, $free, $language, $program) = (@ARGV, $_);
setpgrp;
open my $client, '<&', \*STDIN or die;
open STDIN, '<', '/dev/null' or die;
$^F = 9; # the last process of the probe that ends closes `$lives`
pipe my $ended, my $lives or die;
my $probe = fork // die;
if (!$probe) {
    close $client;
    my $why = $free ? 'not asked for' : protect();
    syswrite STDOUT, $why ? "hacluster-probe unprotected $why\n" : "hacluster-probe read-only\n";
    shell($program) if $language eq 'sh';
    eval $program;
    die if $@;
    exit;
}
close $lives;
my $either = '';
vec($either, fileno $_, 1) = 1 for $client, $ended;
select $either, undef, undef, $limit;
kill KILL => -$$ if !vec $either, fileno $ended, 1;
waitpid $probe, 0;
exit($? & 127 ? 128 + ($? & 127) : $? >> 8);

# Becomes sh. A second process feeds it, as a pipe may be smaller than the script.
sub shell {
    my $feeder = open(my $script, '-|') // die;
    if (!$feeder) { print $_[0]; exit }
    exec 'sh', '/proc/self/fd/' . fileno $script or die "sh does not start: $!\n";
}

# Into a mount namespace of its own where every mount is read-only. Returns why not.
sub protect {
    return 'not root' if $>;
    open my $kernel, '<', '/proc/sys/kernel/arch' or return 'its kernel is older than 6.1';
    chomp(my $machine = <$kernel>);
    return 'its programs have 32 bits' if length pack('P', undef) != 8;
    # unshare(2), CLONE_NEWNS
    my $unshare = { x86_64 => 272, aarch64 => 97 }->{$machine} or return "unknown machine $machine";
    syscall($unshare, 0x20000) == 0 or return "a mount namespace is not permitted: $!";
    # mount_setattr(2), AT_FDCWD, AT_RECURSIVE; MOUNT_ATTR_RDONLY, MS_PRIVATE
    my ($root, $attributes) = ('/', pack 'Q4', 1, 0, 1 << 18, 0);
    syscall(442, -100, $root, 0x8000, $attributes, 32) == 0 or return "mounts cannot be made read-only: $!";
    open my $mounts, '<', '/proc/self/mountinfo' or return 'its mounts are not listed';
    my %topmost = map { (split)[4, 5] } <$mounts>;
    my @writable = grep { $topmost{$_} !~ /^ro\b/ } sort keys %topmost;
    return @writable ? "still writable: @writable" : '';
}
