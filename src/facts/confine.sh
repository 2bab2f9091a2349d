# shellcheck shell=sh disable=SC2016
# hac_confine SECONDS CHECK: runs an untrusted guard in a sandbox. The caller must already be in a
# read-only mount namespace. The guard has no capabilities, no network and an empty /run. It cannot
# reach other processes, named Unix sockets or hardware devices, and each of its processes is
# limited to 1 GiB of memory. Prints `ready` once the sandbox is set up.
hac_confine() {
    # lsns fails if a process exits during its scan, so retry.
    hac_spaces=$(lsns -n -t net -o PID || lsns -n -t net -o PID || lsns -n -t net -o PID) || return 1
    hac_sockets=$(for hac_pid in $hac_spaces; do
        sed -n 's|^\([^ ]*  *\)\{7\}\(/.*\)|\2|p' "/proc/$hac_pid/net/unix" 2>/dev/null
    done | sort -u)
    timeout -k 1 "$1" unshare --mount --net --ipc --uts --pid --fork --kill-child \
        sh -c "$hac_cell" sh "$2" "$hac_sockets"
}

hac_cell='set -e
mount -t proc -o ro,nosuid,nodev,noexec none /proc
printf "%s\n" "$2" | while IFS= read -r socket; do
  [ ! -S "$socket" ] || mount --bind /dev/null "$socket" || [ ! -S "$socket" ]
done
mount -t tmpfs -o mode=0755,size=64k none /run
mkdir /run/dev
for node in null zero full random urandom; do
  : >"/run/dev/$node"
  mount --bind "/dev/$node" "/run/dev/$node"
done
ln -s /proc/self/fd /run/dev/fd
ln -s fd/0 /run/dev/stdin
mount --rbind /run/dev /dev
mount -o remount,bind,ro /dev
mount -t tmpfs -o ro,size=64k none /run
awk "{ last[\$5] = \$6 } END { for (p in last) if (last[p] !~ /^ro(,|\$)/) exit 1 }" /proc/self/mountinfo
exec setpriv --bounding-set=-all --inh-caps=-all --no-new-privs \
  sh -c "ulimit -v 1048576; echo ready; exec sh -c \"\$1\" </dev/null >/dev/null 2>&1" sh "$1"'
