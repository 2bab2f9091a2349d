# Makes a new file of its standard input, in the current directory: one process instead of five.
# Arguments: its name until it is whole, its name, mode, owner, group.
# Status 2: it could not be written. Status 3: it is no plain case, and nothing was read or done.
# Only the open file is changed, so whoever swaps names meanwhile wins nothing.
# This text has no apostrophe, as steps carry it between two of them.
my ($new, $name, $mode, $owner, $group) = @ARGV;
my $uid = getpwnam($owner) // exit 3;
my $gid = getgrnam($group) // exit 3;
$mode =~ /\A[0-7]+\z/ or exit 3;

# The module for fsync(2) takes 5 ms to load. Its number and that of fgetxattr(2) go by the
# class and machine in the ELF header of this perl: x86-64 and AArch64.
open my $perl, "<", "/proc/self/exe" or exit 3;
read $perl, my $header, 20;
my %calls = ("2 62" => [74, 193], "2 183" => [82, 10]);
my ($fsync, $fgetxattr) = @{ $calls{ join " ", unpack "x4 C x13 v", $header } // exit 3 };

# A default ACL would let others read more than the mode says.
open my $folder, "<", "." or exit 3;
exit 3 if syscall($fgetxattr, fileno $folder, my $acl = "system.posix_acl_default", 0, 0) >= 0;

sysopen my $file, $new, 0301, 0600 or exit 3; # O_WRONLY | O_CREAT | O_EXCL
select $file;
$| = 1;
undef $/;
print(<STDIN>) && chown($uid, $gid, $file) && chmod(oct $mode, $file) && syscall($fsync, fileno $file) == 0
    && rename($new, $name) or warn("$name: $!\n"), exit 2;
syscall($fsync, fileno $folder) == 0 or warn("the directory of $name was not synced: $!\n"), exit 1;
