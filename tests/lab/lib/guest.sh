# Runs a script in a guest that has a real Debian kernel, user-mode Linux, and only cgroup v2. The guest
# has no network device, and its kernel has no packet filter for IP. guest-init is its first process.
#
# The caller sets LAB, and sources layout.sh, prepare.sh and the sandbox scripts.
# shellcheck shell=bash

GUEST_MEMORY=3G
GUEST_PID=

# extract_guest_kernel DIRECTORY: unpacks user-mode Linux and its C library. The kernel comes from Debian 14,
# because that of Debian 13 cannot start a process on CPUs with a large register state, such as Intel's with AMX.
extract_guest_kernel() {
    mmdebstrap --quiet --mode=root --variant=extract --keyring="$KEYRING" --aptopt="$(machine_fetch_options)" \
        --include=user-mode-linux forky "$1" "deb $(mirror) forky main" </dev/null
    mkdir -p "$1"/{proc,dev/shm,guest}
    ln -s usr/lib usr/lib64 "$1/"
}

# build_guest_root ROOT PACKAGE...: builds an image like that of the hosts, but without a repository, and with
# the lab's dependencies and the given packages installed. It serves both the guest and the hosts in the guest.
# shellcheck disable=SC2317 # build_image calls the functions
build_guest_root() (
    root=$1
    packages=$IMAGE_BASE$(printf ,%s kmod "${MACHINE_PACKAGES[@]}" "${@:2}")
    image_packages() { :; }
    fill_repository() { rm -r "$1/srv/repo"; }
    SUITE=trixie IMAGE_BASE=$packages build_image "$root"
    # Services and timers start only on request, because the guest is slow.
    find "$root"/etc/systemd/system/{multi-user,timers}.target.wants -type l \
        ! -name ssh.service ! -name systemd-networkd.service -delete
)

# build_guest_image DIRECTORY PACKAGE...
build_guest_image() {
    mkdir "$1"
    extract_guest_kernel "$1/kernel"
    build_guest_root "$1/root" "${@:2}"
    mkdir -p "$1/root/usr/lib/modules"
    mv "$1"/kernel/usr/lib/uml/modules/* "$1/root/usr/lib/modules/"
    chroot "$1/root" depmod "$(ls "$1/root/usr/lib/modules")"
}

# ensure_guest_image PACKAGE...: prints the path of the guest's image, and builds it first if necessary.
ensure_guest_image() {
    local path one work=$IMAGES/guest-building
    path=$IMAGES/guest-$({
        say "$IMAGE_BASE ${IMAGE_MASKED[*]} ${MACHINE_PACKAGES[*]} $*"
        declare -f build_guest_image extract_guest_kernel build_guest_root build_image bootstrap configure_image
    } | sha256sum | cut -c1-16)
    mkdir -p "$IMAGES"
    exec {one}>"$IMAGES/guest.lock"
    flock "$one"
    if [[ ! -d $path ]]; then
        note "building the guest's image ..."
        rm -rf --one-file-system "$IMAGES"/guest-*
        build_guest_image "$work" "$@" >&2
        mv "$work" "$path"
    fi
    exec {one}>&-
    say "$path"
}

# exec_guest_kernel IMAGE WORK SCRIPT [NAME=DIRECTORY...]: runs in the guest's own namespaces. The
# chroot provides the kernel's C library, and limits the files that the guest can reach.
exec_guest_kernel() {
    local image=$1 work=$2 script=$3 root=$2/root share
    shift 3
    mount --bind -o ro "$image/kernel" "$root"
    mount -t proc proc "$root/proc"
    mount -t tmpfs -o size="$GUEST_MEMORY" memory "$root/dev/shm"
    mount --bind -o ro "$image/root" "$root/guest"
    mount -t tmpfs shares "$root/guest/mnt"
    for share; do
        mkdir "$root/guest/mnt/${share%%=*}"
        mount --bind -o ro "${share#*=}" "$root/guest/mnt/${share%%=*}"
    done
    mkdir "$root/guest/mnt/work"
    mount --bind "$work" "$root/guest/mnt/work"
    exec env -i TMPDIR=/dev/shm "$(type -P chroot)" "$root" /usr/bin/linux.uml mem="$GUEST_MEMORY" uml_dir=/dev/shm \
        ubd0=/guest/mnt/work/disk hostfs=/guest root=/dev/root rootfstype=hostfs rw seccomp=auto \
        con=null ssl=null con0=null,fd:1 quiet cgroup_no_v1=all \
        init=/mnt/repository/tests/lab/lib/guest-init GUEST_SCRIPT="/mnt/repository/$script"
}

# run_guest SECONDS IMAGE WORK SCRIPT [NAME=DIRECTORY...]: boots a guest and waits until it powers off,
# or kills it when the time is up. SCRIPT is a path in the repository, and becomes the guest's PID 1.
# The guest can write to WORK at /mnt/work, and read each DIRECTORY at /mnt/NAME. WORK/console.log
# receives its console. The caller must run `stop_guest` on exit.
run_guest() {
    local seconds=$1 work=$3 status=0
    shift
    mkdir "$work/root"
    mke2fs -q -t ext4 -O ^has_journal "$work/disk" 8G >/dev/null
    # The end of `unshare` ends the PID namespace, and with it every process and mount of the guest.
    GUEST_MEMORY=$GUEST_MEMORY setpriv --pdeathsig KILL unshare --net --mount --pid --kill-child \
        timeout --signal KILL "$seconds" bash -ec "$(declare -f exec_guest_kernel)"'; exec_guest_kernel "$@"' guest \
        "$@" repository="$LAB/../.." </dev/null &>"$work/console.log" &
    GUEST_PID=$!
    wait "$GUEST_PID" || status=$?
    GUEST_PID=
    return $status
}

stop_guest() {
    [[ $GUEST_PID ]] || return 0
    kill -KILL "$GUEST_PID" 2>/dev/null || true
    wait "$GUEST_PID" 2>/dev/null || true
}
