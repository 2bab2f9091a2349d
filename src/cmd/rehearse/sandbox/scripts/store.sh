# Storage for the hosts' disks: its location (memory or disk), the overlay of each host, and
# snapshots. A snapshot becomes a lower layer of the hosts that are restored from it.
# shellcheck shell=bash

# redirect_dir lets a host rename a directory from a snapshot, as it can on a real disk.
OVERLAY_OPTIONS=index=off,metacopy=off,redirect_dir=on
MEMORY_WANTED_MIB=8192 # below this much available memory the hosts write to disk
VOLUME_SIZE=64G

overlay_works_in() {
    local probe=$1/probe works=1
    mkdir -p "$probe"/{lower,upper,work,root}
    if mount -t overlay hac-lab-probe -o "lowerdir=$probe/lower,upperdir=$probe/upper,workdir=$probe/work,$OVERLAY_OPTIONS" "$probe/root" 2>/dev/null; then
        umount "$probe/root"
        works=0
    fi
    rm -rf "$probe"
    return $works
}

store_kind() {
    local available
    available=$(awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo)
    case ${HACLUSTER_LAB_STORE:-auto} in
        memory | disk | volume) say "$HACLUSTER_LAB_STORE" ;;
        auto) if ((available >= MEMORY_WANTED_MIB)); then say memory; else say disk; fi ;;
        *) die "HACLUSTER_LAB_STORE is memory, disk, volume or auto" ;;
    esac
}

# Mounts a sparse file as the store. On a plain directory, the hosts would see how full the machine's disk is, and
# their alerts and kubelets would react to it.
mount_volume() {
    truncate -s "$VOLUME_SIZE" "$STORE.img" &&
        mkfs.ext4 -qF -m 0 -O ^has_journal -E nodiscard,lazy_itable_init "$STORE.img" &&
        mount -o loop,nobarrier,noinit_itable "$STORE.img" "$STORE"
}

ensure_store() {
    local kind
    [[ -e $STORE/kind ]] && return
    kind=$(store_kind)
    mkdir -p "$STORE"
    if [[ $kind == volume ]] && ! mount_volume; then
        note "cannot mount a loop device: the hosts write to the file system of $STORE"
        kind=disk
    fi
    if [[ $kind == disk ]] && ! overlay_works_in "$STORE"; then
        note "no overlay on the file system of $STORE: the hosts write to memory"
        kind=memory
    fi
    if [[ $kind == memory ]]; then mount -t tmpfs -o size=60%,mode=0755 hac-lab "$STORE"; fi
    say "$kind" >"$STORE/kind"
}

remove_store() {
    if mountpoint -q "$STORE"; then umount "$STORE"; fi
    rm -rf --one-file-system "$STORE" "$STORE.img"
}

root_of() { say "$RUN/hosts/$1/root"; }
upper_of() { say "$STORE/hosts/$1/upper"; }

mount_root() {
    local host=$1 root lower
    root=$(root_of "$host")
    mountpoint -q "$root" && return
    lower=$(<"$RUN/hosts/$host/lower")
    mkdir -p "$root"
    mount -t overlay "hac-lab-$host" "$root" \
        -o "lowerdir=$lower,upperdir=$(upper_of "$host"),workdir=$STORE/hosts/$host/work,$OVERLAY_OPTIONS"
}

# Hosts that started later have a copy of this mount, which keeps deleted files in the store.
# Removing the mount point also removes those copies.
unmount_root() {
    local root
    root=$(root_of "$1")
    mountpoint -q "$root" || return 0
    umount "$root" || umount --lazy "$root"
    rmdir "$root"
}

# Creates an empty upper layer on top of the given lower layers ("top:...:image").
fresh_overlay() {
    local host=$1 lower=$2
    unmount_root "$host"
    rm -rf "$STORE/hosts/$host" "$RUN/hosts/$host/made"
    mkdir -p "$STORE/hosts/$host"/{upper,work} "$RUN/hosts/$host"
    say "$lower" >"$RUN/hosts/$host/lower"
    mount_root "$host"
}

remove_overlay() {
    unmount_root "$1"
    rm -rf --one-file-system "$STORE/hosts/$1" "${RUN:?}/hosts/$1"
}

snapshots() { [[ ! -d $STORE/snapshots ]] || find "$STORE/snapshots" -mindepth 1 -maxdepth 1 -printf '%f '; }

snapshot_in_use() { grep -qsF "$STORE/snapshots/$1/" "$RUN"/hosts/*/lower "$STORE"/snapshots/*/*/lower; }

drop_snapshot() {
    [[ -d $STORE/snapshots/$1 ]] || return 0
    ! snapshot_in_use "$1" || die "snapshot '$1' carries hosts or later snapshots: choose another name, or reset them"
    rm -rf --one-file-system "${STORE:?}/snapshots/$1"
}

# For a host that is off, moves the upper layer into the snapshot and adds an empty layer on top.
# For a paused host, copies the upper layer.
snapshot_host() {
    local name=$1 host=$2 state=$3 kept
    kept=$STORE/snapshots/$name/$host
    mkdir -p "$kept"
    cp "$RUN/hosts/$host/lower" "$kept/lower"
    if [[ $state == off ]]; then
        unmount_root "$host"
        mv "$(upper_of "$host")" "$kept/upper"
        fresh_overlay "$host" "$kept/upper:$(<"$kept/lower")"
        touch "$RUN/hosts/$host/made"
    else
        cp -a --reflink=auto "$(upper_of "$host")" "$kept/upper"
    fi
}

restore_host() {
    local kept=$STORE/snapshots/$1/$2
    fresh_overlay "$2" "$kept/upper:$(<"$kept/lower")"
    touch "$RUN/hosts/$2/made"
}
