# Makes new files and directories in one process, where the usual programs take five for each.
# Arguments, five for each: `directory`, `file` or `last`, then path, mode, owner and group.
# Standard input: the content of each file and a zero byte; that of the `last` one goes to the end.
# Prints a dot for each that is done, and stops at the first that is not.
# Status 2: it could not be written. Status 3: it is no plain case, and nothing of it was read or done.
# Only what is open is changed, so whoever swaps names meanwhile wins nothing.
# This text has no apostrophe, as steps carry it between two of them.

# The module for fsync(2) takes 5 ms to load. Its number and that of fgetxattr(2) go by the
# class and machine in the ELF header of this perl: x86-64 and AArch64.
open my $perl, "<", "/proc/self/exe" or exit 3;
read $perl, my $header, 20;
my %calls = ("2 62" => [74, 193], "2 183" => [82, 10]);
my ($fsync, $fgetxattr) = @{ $calls{ join " ", unpack "x4 C x13 v", $header } // exit 3 };

# A link on the way is no plain case.
sub enter {
    chdir $_[0] and readlink("/proc/self/cwd") eq $_[0] and open my $folder, "<", "." or exit 3;
    return $folder;
}

sub own {
    my ($opened, $mode, $uid, $gid) = @_;
    return chown($uid, $gid, $opened) && chmod($mode, $opened);
}

sub file {
    my ($folder, $name, $last, @rights) = @_;
    # A default ACL would let others read more than the mode says.
    exit 3 if syscall($fgetxattr, fileno $folder, my $acl = "system.posix_acl_default", 0, 0) >= 0;
    exit 3 if lstat $name;
    my $new = ".$name.hacluster";
    sysopen my $file, $new, 0301, 0600 or exit 3; # O_WRONLY | O_CREAT | O_EXCL
    local $/ = $last ? undef : "\0";
    my $content = <STDIN> // "";
    $last or chomp $content or exit 2;
    select $file;
    $| = 1;
    print($content) && own($file, @rights) && syscall($fsync, fileno $file) == 0 && rename($new, $name)
        or warn("$name: $!\n"), exit 2;
    syscall($fsync, fileno $folder) == 0 or warn("the directory of $name was not synced: $!\n"), exit 1;
}

my (%users, %groups);
while (my ($kind, $path, $mode, $owner, $group) = splice @ARGV, 0, 5) {
    my ($above, $name) = $path =~ m{\A(.*)/([^/]+)\z}s or exit 3;
    $mode =~ /\A[0-7]+\z/ or exit 3;
    my $uid = $users{$owner} //= getpwnam($owner) // exit 3;
    my $gid = $groups{$group} //= getgrnam($group) // exit 3;
    my $folder = enter($above || "/");
    if ($kind eq "directory") {
        lstat $name or mkdir $name, 0700 or exit 2;
        own(enter($path), oct $mode, $uid, $gid) or exit 2;
    } else {
        file($folder, $name, $kind eq "last", oct $mode, $uid, $gid);
    }
    print STDOUT ".";
}
