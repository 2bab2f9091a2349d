#!/bin/sh
# Managed by hacluster. Creates, unlocks and mounts the node's encrypted volume.
#
# Key slot 0 has the recovery key, and one further slot belongs to Clevis. The header's field "subsystem" records the
# progress: "new" until the file system exists, then "unbound", and KEYS_VERSION once both slots are current.
# The volume has one directory for each mount point, named after its path with % for /.
set -eu
config=${ENCRYPTION_CONFIG:-/etc/hacluster-encryption}
# shellcheck source=/dev/null
. "$config/settings"
# shellcheck source=checks.sh
. "$config/checks.sh"

NAME=hacluster-data
MAPPED=/dev/mapper/$NAME
# Clevis writes a copy of the header to TMPDIR.
export PATH="$PATH:/usr/sbin" TMPDIR=/run no_proxy='*'

fail() {
    echo "$*" >&2
    exit 1
}

# Clevis has no timeout of its own.
run_clevis() { timeout 60 clevis "$@"; }

# `printf` is built into the shell, so the key appears in no process's arguments.
with_key() { printf %s "$key" | "$@"; }

# Random keys gain nothing from an expensive key derivation.
with_fast_kdf() { cryptsetup "$@" --batch-mode --force-password --pbkdf pbkdf2 --pbkdf-force-iterations 1000; }

read_key() { IFS= read -r key || [ -n "$key" ] || fail 'expected the recovery key on standard input'; }

accepts_key() { with_key cryptsetup open --test-passphrase --key-file - "$DEVICE"; }

is_open() { [ -b "$MAPPED" ]; }

set_progress() { cryptsetup config --label "$LABEL" --subsystem "$1" "$DEVICE"; }

clevis_slots() {
    cryptsetup luksDump --disable-locks --dump-json-metadata "$DEVICE" |
        jq -r '.tokens[] | select(.type == "clevis") | .keyslots[]'
}

has_current_keys() { [ "$(header_field SUBSYSTEM)" = "$KEYS_VERSION" ] && [ -n "$(clevis_slots)" ]; }

are_all_mounted() {
    mountpoint -q "$VOLUME" || return 1
    for directory in $DIRECTORIES; do is_mounted "$directory" || return 1; done
}

# Names such as /dev/sdb can change at boot.
find_device() { is_recorded_device || DEVICE=/dev/disk/by-uuid/$(cat "$RECORD"); }

require_working_pin() {
    [ "$(echo probe | run_clevis encrypt "$PIN" "$PIN_CONFIG" | run_clevis decrypt)" = probe ] ||
        fail "Clevis cannot use the pin $PIN $PIN_CONFIG, so $DEVICE was not changed"
}

format_device() {
    ! is_open || fail "another volume is open as $MAPPED: reboot the node first"
    { [ -b "$DEVICE" ] && is_blank_device; } || fail "$DEVICE is not a blank device, and was not formatted"
    with_key with_fast_kdf luksFormat --type luks2 --label "$LABEL" --subsystem new --key-slot 0 --key-file - "$DEVICE"
}

# The Tang server may also unlock the disks of another cluster, so only this node's own volume gets a new key.
replace_recovery_key() {
    is_recorded_device || fail "the recovery key does not open $DEVICE: restore the secrets that it was created with"
    bound_key=
    for slot in $(clevis_slots); do
        if bound_key=$(run_clevis luks pass -d "$DEVICE" -s "$slot"); then break; fi
    done
    [ -n "$bound_key" ] ||
        fail "neither the recovery key nor Clevis opens $DEVICE: set the previous key with \`hacluster secrets set\`"
    if cryptsetup luksDump "$DEVICE" | grep -q '^ *0: luks2'; then
        printf %s "$bound_key" | cryptsetup luksKillSlot --key-file - "$DEVICE" 0
    fi
    printf '%s\n%s' "$bound_key" "$key" | with_fast_kdf luksAddKey --key-slot 0 "$DEVICE"
}

# The previous binding stays until the new one exists. With -y, Clevis would not check the thumbprint.
replace_binding() {
    old_slots=$(clevis_slots)
    with_key run_clevis luks bind -d "$DEVICE" -k - "$PIN" "$PIN_CONFIG"
    for slot in $old_slots; do
        with_key run_clevis luks unbind -f -d "$DEVICE" -s "$slot"
    done
    set_progress "$KEYS_VERSION"
}

open_with_key() {
    is_open || with_key cryptsetup open --key-file - "$DEVICE" "$NAME"
    backing=$(cryptsetup status "$NAME" | awk '$1 == "device:" { print $2 }')
    [ "$(readlink -f "$backing")" = "$(readlink -f "$DEVICE")" ] ||
        fail "$MAPPED is not on $DEVICE: reboot the node first"
}

mount_volume() {
    ! mountpoint -q "$VOLUME" || return 0
    e2fsck -p "$MAPPED" || [ $? -lt 4 ] || fail "the file system is corrupt: repair it with \`e2fsck $MAPPED\`"
    install -d -m 0700 "${VOLUME%/*}"
    mkdir -p "$VOLUME"
    mount -o errors=remount-ro "$MAPPED" "$VOLUME"
    # Otherwise, the mounts of each container would also appear below this directory.
    mount --make-private "$VOLUME"
}

mount_directory() {
    ! is_mounted "$1" || return 0
    is_unused "$1" || fail "$1 has files or a mount that the encrypted volume would hide: move them away"
    mkdir -p "$1"
    source=$(source_of "$1")
    if [ ! -d "$source" ]; then
        mkdir -p "$VOLUME/new"
        chown --reference="$1/" "$VOLUME/new"
        chmod --reference="$1/" "$VOLUME/new"
        mv -T "$VOLUME/new" "$source"
        sync "$VOLUME"
    fi
    # Not even root can write to the bare directory, on the file systems that have this flag.
    chattr +i "$1/" 2>/dev/null || :
    mount --bind "$source" "$1"
}

# A directory that has left the inventory is still mounted, so that its data stays where it was.
mount_all() {
    mount_volume
    for existing in "$VOLUME"/%*; do
        [ ! -d "$existing" ] || mount_directory "$(basename "$existing" | tr % /)"
    done
    for directory in $DIRECTORIES; do mount_directory "$directory"; done
}

set_up() {
    read_key
    [ "$(with_key wc -c)" -ge 24 ] || fail 'the recovery key must be random, and have at least 24 characters'
    [ ! -s "$RECORD" ] || is_recorded_device || fail "the node's volume is not on $DEVICE"
    modprobe -q dm-crypt 2>/dev/null || :
    has_current_keys 2>/dev/null || require_working_pin
    is_own_device || format_device
    accepts_key 2>/dev/null || replace_recovery_key
    open_with_key
    if [ "$(header_field SUBSYSTEM)" = new ]; then
        mkfs.ext4 -q -F "$MAPPED"
        set_progress unbound
    fi
    has_current_keys || replace_binding
    mount_all
    header_field UUID >"$RECORD.new"
    sync "$RECORD.new"
    mv -T "$RECORD.new" "$RECORD"
    sync "${RECORD%/*}"
}

# `set-up` writes the record last, so this loop never acts on a volume that is being created.
start() {
    modprobe -q dm-crypt 2>/dev/null || :
    until [ -s "$RECORD" ] && is_open; do
        if [ -s "$RECORD" ] && (find_device && run_clevis luks unlock -d "$DEVICE" -n "$NAME"); then break; fi
        echo "the volume is locked; trying the pin $PIN again in 5 s" >&2
        sleep 5
    done
    mount_all
}

unlock() {
    find_device
    if [ -t 0 ]; then
        is_open || cryptsetup open "$DEVICE" "$NAME"
    else
        read_key
        is_open || with_key cryptsetup open --key-file - "$DEVICE" "$NAME"
    fi
    systemctl start hacluster-encryption.service
    echo 'The volume is unlocked.'
}

case ${1:-} in
set-up) set_up ;;
start) start ;;
unlock) unlock ;;
is-set-up) is_recorded_device && has_current_keys && are_all_mounted ;;
healthy) are_all_mounted && { [ -z "$TANG_KEY_URL" ] || curl -qfsS -m 3 -o /dev/null "$TANG_KEY_URL"; } ;;
*) fail 'usage: hacluster-encryption unlock' ;;
esac
