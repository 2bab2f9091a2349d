# shellcheck shell=sh
# Managed by hacluster. Read-only checks of the encrypted volume, which `plan` runs before any package is installed.

# header_field NAME: prints a field of the device's header.
header_field() { blkid --probe --match-tag "$1" --output value "$DEVICE"; }

is_own_device() { [ "$(header_field TYPE)" = crypto_LUKS ] && [ "$(header_field LABEL)" = "$LABEL" ]; }

is_recorded_device() { [ -s "$RECORD" ] && [ "$(header_field UUID)" = "$(cat "$RECORD")" ]; }

# has_zeros OFFSET LENGTH
has_zeros() { cmp --silent --ignore-initial="$1:0" --bytes="$2" "$DEVICE" /dev/zero; }

# Data need not have a signature, and reading a whole disk takes hours, so this check reads samples.
is_blank_device() {
    signatures=$(wipefs --no-act "$DEVICE") && [ -z "$signatures" ] || return 1
    size=$(blockdev --getsize64 "$DEVICE") && has_zeros 0 16M || return 1
    for sample in $(seq 16); do
        has_zeros $((size * sample / 16 - 1048576)) 1M || return 1
    done
}

# source_of DIRECTORY: prints the directory of the volume that is mounted at DIRECTORY.
source_of() { printf '%s/%s\n' "$VOLUME" "$(printf %s "$1" | tr / %)"; }

is_mounted() {
    inode=$(stat -L -c %d:%i "$1" 2>/dev/null) && [ "$inode" = "$(stat -c %d:%i "$(source_of "$1")" 2>/dev/null)" ]
}

is_unused() {
    [ -e "$1" ] || return 0
    entries=$(ls -A "$1/") && [ -z "$entries" ] && ! mountpoint -q "$1"
}

hides_nothing() {
    for directory in $DIRECTORIES; do
        is_mounted "$directory" || is_unused "$directory" || return 1
    done
}
