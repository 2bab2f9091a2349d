# A variant of the image in which the database stack is installed, but neither configured nor
# started. It saves half of the time of a first `apply`.
# shellcheck shell=bash

INSTALLED_PACKAGES=(
    chrony curl jq nftables keepalived etcd-server etcd-client patroni python3-etcd
    postgresql-17 postgresql-client-17 postgresql-17-timescaledb
)

# install_without_starting ROOT: installs the packages, without Debian's default cluster and without
# enabling a service.
install_without_starting() {
    local root=$1 units=$1/etc/systemd/system enabled
    local no_cluster=$root/etc/postgresql-common/createcluster.d/lab.conf policy=$root/usr/sbin/policy-rc.d
    enabled=$(find "$units" -type l)
    install -D -m 0644 <(say 'create_main_cluster = false') "$no_cluster"
    install -m 0755 <(printf '#!/bin/sh\nexit 101\n') "$policy"
    unshare --net --pid --fork --mount-proc="$root/proc" chroot "$root" env DEBIAN_FRONTEND=noninteractive \
        sh -c 'apt-get -qq update && apt-get -qq -y --no-install-recommends install "$@"' sh "${INSTALLED_PACKAGES[@]}"
    find "$units" -type l | grep -vxFf <(say "$enabled") | xargs rm
    rm "$no_cluster" "$policy"
    : >"$root/etc/machine-id"
}

# Prints the image of new hosts, which has the packages installed if HACLUSTER_LAB_INSTALLED=1.
# Builds it if it is not cached.
ensure_host_image() {
    local bare image one old work=$IMAGES/installed-building
    bare=$(ensure_image)
    if [[ ${HACLUSTER_LAB_INSTALLED:-} != 1 || $SUITE != trixie ]]; then
        say "$bare"
        return
    fi
    image=$IMAGES/installed-$({ say "$bare ${INSTALLED_PACKAGES[*]}" && declare -f install_without_starting; } | sha256sum | cut -c1-16)
    exec {one}>"$IMAGES/installed.lock"
    flock "$one"
    if [[ ! -d $image ]]; then
        for old in "$IMAGES"/installed-*; do
            grep -qsF "$old" "$RUN"/hosts/*/lower "$STORE"/snapshots/*/*/lower || rm -rf --one-file-system "$old"
        done
        cp -a --reflink=auto "$bare" "$work"
        install_without_starting "$work" </dev/null >&2
        mv "$work" "$image"
    fi
    exec {one}>&-
    say "$image"
}
