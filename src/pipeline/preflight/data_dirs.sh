# shellcheck shell=sh
# DIRECTORY...: prints each directory's file system type, its path, and its mount point if that is not mounted.
for directory; do
    ancestor=$directory
    while [ ! -d "$ancestor" ]; do ancestor=$(dirname "$ancestor"); done
    mount_point=$(awk -v directory="$directory/" '
        $1 !~ /^#/ && $2 != "/" && index(directory, $2 "/") == 1 && length($2) > length(longest) { longest = $2 }
        END { print longest }' /etc/fstab)
    if [ -n "$mount_point" ] && mountpoint -q "$mount_point"; then mount_point=; fi
    printf '%s %s %s\n' "$(stat -f -c %T -- "$ancestor")" "$directory" "$mount_point"
done
