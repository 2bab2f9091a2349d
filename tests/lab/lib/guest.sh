# Guests that have a real Debian kernel, user-mode Linux, with only cgroup v2 and no packet filter for IP.
# `run_guest` runs a script in a guest without a network, whose first process is guest-init.
# `replace_host_with_guest` boots a host of the lab as a guest.
#
# The caller sets LAB, and sources layout.sh, prepare.sh and the sandbox scripts.
# shellcheck shell=bash

GUEST_MEMORY=3G
GUEST_NETWORK=(unshare --net)
GUEST_PID=

# extract_guest_kernel DIRECTORY: unpacks user-mode Linux and its C library. The kernel comes from Debian 14,
# because that of Debian 13 cannot start a process on CPUs with a large register state, such as Intel's with AMX.
extract_guest_kernel() {
    mmdebstrap --quiet --mode=root --variant=extract --keyring="$KEYRING" --aptopt="$(machine_fetch_options)" \
        --include=user-mode-linux forky "$1" "deb $(mirror) forky main" </dev/null
    mkdir -p "$1"/{proc,dev/shm,guest}
    ln -s usr/lib usr/lib64 "$1/"
}

# Prints the directory of the kernel, and downloads the kernel first if necessary.
ensure_guest_kernel() {
    local path one work=$IMAGES/kernel-building
    path=$IMAGES/kernel-$(declare -f extract_guest_kernel | sha256sum | cut -c1-16)
    mkdir -p "$IMAGES"
    exec {one}>"$IMAGES/kernel.lock"
    flock "$one"
    if [[ ! -d $path ]]; then
        rm -rf --one-file-system "$IMAGES"/kernel-*
        extract_guest_kernel "$work" >&2
        mv "$work" "$path"
    fi
    exec {one}>&-
    say "$path"
}

# install_guest_modules KERNEL ROOT
install_guest_modules() {
    mkdir -p "$2/usr/lib/modules"
    cp -a "$1"/usr/lib/uml/modules/* "$2/usr/lib/modules/"
    chroot "$2" depmod "$(ls "$2/usr/lib/modules")"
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
    cp -al "$(ensure_guest_kernel)" "$1/kernel"
    build_guest_root "$1/root" "${@:2}"
    install_guest_modules "$1/kernel" "$1/root"
}

# ensure_guest_image PACKAGE...: prints the path of the guest's image, and builds it first if necessary.
ensure_guest_image() {
    local path one work=$IMAGES/guest-building
    path=$IMAGES/guest-$({
        say "$IMAGE_BASE ${IMAGE_MASKED[*]} ${MACHINE_PACKAGES[*]} $*"
        declare -f build_guest_image extract_guest_kernel install_guest_modules build_guest_root \
            build_image bootstrap configure_image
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

# mount_guest_kernel KERNEL ROOT: prepares a chroot, which provides the kernel's C library and limits the
# files that the guest can reach.
mount_guest_kernel() {
    mount --bind -o ro "$1" "$2"
    mount -t proc proc "$2/proc"
    mount -t tmpfs -o size="$GUEST_MEMORY" memory "$2/dev"
    mkdir "$2/dev/shm"
    # Without it, the console does not open.
    cp -a /dev/null "$2/dev/"
}

# exec_guest_kernel ROOT ARGUMENT...
exec_guest_kernel() {
    exec env -i TMPDIR=/dev/shm "$(type -P chroot)" "$1" /usr/bin/linux.uml mem="$GUEST_MEMORY" uml_dir=/dev/shm \
        rw seccomp=auto con=null ssl=null con0=null,fd:1 quiet cgroup_no_v1=all "${@:2}"
}

# start_guest SECONDS LOG FUNCTION ARGUMENT...: runs the function in the background, in the guest's own namespaces.
start_guest() {
    # The end of `unshare` ends the PID namespace, and with it every process and mount of the guest.
    GUEST_MEMORY=$GUEST_MEMORY setpriv --pdeathsig KILL "${GUEST_NETWORK[@]}" unshare --mount --pid --kill-child \
        timeout --signal KILL "$1" bash -ec "$(declare -f mount_guest_kernel exec_guest_kernel "$3")"'; "$@"' guest \
        "${@:3}" </dev/null &>"$2" &
    GUEST_PID=$!
}

# exec_script_guest IMAGE WORK SCRIPT [NAME=DIRECTORY...]
exec_script_guest() {
    local image=$1 work=$2 script=$3 root=$2/root share
    shift 3
    mount_guest_kernel "$image/kernel" "$root"
    mount --bind -o ro "$image/root" "$root/guest"
    mount -t tmpfs shares "$root/guest/mnt"
    for share; do
        mkdir "$root/guest/mnt/${share%%=*}"
        mount --bind -o ro "${share#*=}" "$root/guest/mnt/${share%%=*}"
    done
    mkdir "$root/guest/mnt/work"
    mount --bind "$work" "$root/guest/mnt/work"
    exec_guest_kernel "$root" ubd0=/guest/mnt/work/disk hostfs=/guest root=/dev/root rootfstype=hostfs \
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
    start_guest "$seconds" "$work/console.log" exec_script_guest "$@" repository="$LAB/../.."
    wait "$GUEST_PID" || status=$?
    GUEST_PID=
    return $status
}

# boot_host_guest KERNEL WORK
boot_host_guest() {
    local root=$2/root
    mount_guest_kernel "$1" "$root"
    mount --bind "$2" "$root/guest"
    cp -a /dev/net "$root/dev/"
    # Each boot is a new process, because the kernel's own reboot loses the network. The built-in watchdog driver
    # is disabled, because it occupies /dev/watchdog and works only with a helper program.
    for _ in {1..10}; do
        (exec_guest_kernel "$root" ubd0=/guest/disk ubd1=/guest/spare-disk root=/dev/ubda noreboot \
            initcall_blacklist=harddog_miscdev_init vec0:transport=tap,ifname=guest0,gro=1,mac=02:00:c0:a8:0f:02) ||
            echo "the kernel exited with status $?"
    done
}

# replace_host_with_guest SECONDS HOST: powers off a running host that has kmod and udev, and boots a copy of its
# disk as a guest with the same address. /dev/ubdb is an empty disk, and RUN/guest/console.log receives the console.
# The caller must run `stop_guest` on exit.
replace_host_with_guest() {
    local host=$2 work=$RUN/guest kernel root GUEST_NETWORK=("${INSIDE[@]}")
    kernel=$(ensure_guest_kernel)
    root=$(root_of "$host")
    shut_down "$host"
    mount_root "$host"
    install_guest_modules "$kernel" "$root"
    sed -i s/host0/vec0/ "$root/etc/systemd/network/10-host0.network"
    rm "$root/etc/systemd/system/systemd-modules-load.service"
    rm -rf --one-file-system "$work"
    mkdir -p "$work/root"
    mke2fs -q -t ext4 -d "$root" "$work/disk" 8G >/dev/null
    truncate --size 4G "$work/spare-disk"
    inside ip tuntap add guest0 mode tap
    inside ip link set guest0 master br0 up
    inside ip neighbour flush dev br0
    start_guest "$1" "$work/console.log" boot_host_guest "$kernel" "$work"
}

stop_guest() {
    [[ $GUEST_PID ]] || return 0
    kill -KILL "$GUEST_PID" 2>/dev/null || true
    wait "$GUEST_PID" 2>/dev/null || true
}
