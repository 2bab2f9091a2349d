# shellcheck shell=sh
# DIRECTORY: tests the checks that keep hacluster from formatting or hiding data, on files in that directory.
set -eu
# shellcheck source=../../templates/encryption/checks.sh
. "$(dirname "$0")/../../templates/encryption/checks.sh"
PATH=$PATH:/usr/sbin
DEVICE=$1/device VOLUME=$1/volume DIRECTORIES="$1/missing $1/data"
MIB=1048576

blockdev() { stat -c %s "$2"; }
new_device() { rm -f "$DEVICE" && truncate --size 1G "$DEVICE"; }
write_at() { printf '%s' "$2" | dd of="$DEVICE" bs=1 seek="$1" conv=notrunc status=none; }
refuses() { if "$1" 2>/dev/null; then echo "$1 accepts $2" >&2 && exit 1; fi; }

new_device
is_blank_device
for offset in 0 $((16 * MIB - 1)) $((512 * MIB - 1)) $((1024 * MIB - 1)); do
    new_device && write_at "$offset" x
    refuses is_blank_device "data at byte $offset"
done
new_device && mkswap "$DEVICE" >/dev/null 2>&1
refuses is_blank_device 'a swap area'
refuses is_own_device 'a swap area'
rm "$DEVICE"
refuses is_blank_device 'a missing device'

mkdir "$1/data" "$VOLUME"
hides_nothing
touch "$1/data/.hidden"
refuses hides_nothing 'a directory with a file'
# A link has the inode of its target, as a bind mount does.
mv "$1/data" "$(source_of "$1/data")" && ln -s "$(source_of "$1/data")" "$1/data"
hides_nothing
