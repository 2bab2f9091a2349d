# shellcheck shell=bash
# Provisions node1 as a guest with a real kernel, and tests the behaviour that containers hide. The container
# `nas` is its time server. Requires x86-64. The phase `download` runs first, outside the lab's network.
here=$(dirname "${BASH_SOURCE[0]}")
LAB=$(readlink -f "$here/../..")
# shellcheck source=../../lib/layout.sh
source "$LAB/lib/layout.sh"
for part in "$LAB"/../../src/cmd/rehearse/sandbox/scripts/*.sh; do
    # shellcheck source=../../../../src/cmd/rehearse/sandbox/scripts/common.sh
    source "$part"
done
# shellcheck source=../../lib/guest.sh
source "$LAB/lib/guest.sh"
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

# The guest is several times slower than the machine.
export HACLUSTER_FILE=guest/cluster.toml HACLUSTER_LAB_SLOWER=$((3 * ${HACLUSTER_LAB_SLOWER:-1}))
PACKAGES=(kmod udev dmsetup e2fsprogs nfs-kernel-server docker.io docker-cli busybox-static)
DATA_DISK=/var/lib/postgresql

on_guest() { timeout $((60 * HACLUSTER_LAB_SLOWER)) lab sh node1 "$@" </dev/null; }
sql() { on_guest "cd / && runuser -u postgres -- psql -XAtc '$1'"; }
boot_id() { timeout 20 lab sh node1 cat /proc/sys/kernel/random/boot_id </dev/null; }
has_booted_since() { [[ $(boot_id || echo "$1") != "$1" ]]; }
is_serving() { pg_isready --quiet --host 192.168.15.101 && sql 'insert into marks default values'; }

reboot_guest() {
    local before
    before=$(boot_id)
    on_guest systemd-run --quiet --on-active=1 --timer-property AccuracySec=1s systemctl reboot
    eventually has_booted_since "$before"
}

download() {
    lab packages "${PACKAGES[@]}"
    ensure_guest_kernel
}

prepare_host() {
    local root
    root=$(lab root node1)
    # The services must not start in the container, which shares the machine's kernel.
    install <(printf '#!/bin/sh\nexit 101\n') "$root/usr/sbin/policy-rc.d"
    lab sh node1 DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install "${PACKAGES[@]}" >/dev/null
    lab sh node1 systemctl --quiet disable docker.{service,socket} containerd nfs-{server,blkmap,client.target} rpcbind.{service,socket}
    rm "$root/usr/sbin/policy-rc.d"
    cp "$here"/*.service "$root/etc/systemd/system/"
    install -D "$here/../cgroup_v2/docker.json" "$root/etc/docker/daemon.json"
    cp -r "$here/../../../../node/hacluster_node" "$root/root/"
}

start_time_server() { lab sh nas "systemd-run --quiet --unit time-server chronyd -n -x 'local stratum 2' 'allow 192.168.15.0/24'"; }

create_guest() {
    prepare_host
    start_time_server
    replace_host_with_guest $((1200 * HACLUSTER_LAB_SLOWER)) node1
    eventually answers node1
    on_guest 'uname -r && mke2fs -q -t ext4 /dev/ubdb && systemctl --quiet enable --now data-disk'
}

provision() {
    local hint='modprobe softdog nowayout=0'
    mkdir guest
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    hacluster secrets init
    prints 1 "$hint" hacluster plan
    on_guest "$hint"
    apply
    is_converged
    sql 'create table marks ()'
}

has_kernel_settings() {
    [[ $(on_guest sysctl --values vm.swappiness vm.dirty_bytes net.ipv4.tcp_keepalive_time | xargs) == '1 536870912 60' ]]
}

kernel_settings() {
    has_kernel_settings
    # Setting the ratio clears vm.dirty_bytes.
    on_guest sysctl vm.swappiness=60 vm.dirty_ratio=20
    prints 2 vm.dirty_bytes hacluster drift-check
    apply
    has_kernel_settings
}

watchdog_survives_reboot() {
    reboot_guest
    eventually is_serving
    prints 0 /dev/watchdog on_guest "ls -l /proc/\$(systemctl show --value -p MainPID patroni)/fd"
    has_kernel_settings
    is_converged
}

watchdog_resets_frozen_primary() {
    local before rows start
    prints 1 'watchdog will reset' hacluster drill pause-leader
    before=$(boot_id) rows=$(sql 'select count(*) from marks')
    on_guest systemctl kill --signal STOP patroni
    start=$EPOCHSECONDS
    eventually has_booted_since "$before"
    echo "the guest was reset after $(($(on_guest sed -n s/^btime//p /proc/stat) - start)) s"
    eventually is_serving
    (($(sql 'select count(*) from marks') > rows))
}

has_correct_clock() {
    local before=$EPOCHSECONDS time
    time=$(on_guest date +%s) && ((before - 1 <= time && time <= EPOCHSECONDS + 1))
}

# No certificate is valid until chrony has set the clock, and the time server returns later than the node.
wrong_clock_at_boot() {
    lab sh nas systemctl stop time-server
    on_guest systemctl --quiet enable wrong-clock
    reboot_guest
    on_guest systemctl --quiet disable wrong-clock
    prints 1 '' has_correct_clock
    start_time_server
    eventually has_correct_clock
    eventually is_serving
    is_converged
}

# has_metric VALUE: runs the node collector, whose metric raises the alert FilesystemReadOnly.
has_metric() { prints 0 "hacluster_filesystem_refuses_writes{mountpoint=\"$DATA_DISK\"} $1" on_guest python3 -m hacluster_node.collectors.node; }

disk_errors() {
    local rows
    has_metric 0
    rows=$(sql 'select count(*) from marks')
    on_guest dmsetup wipe_table --nolockfs data
    if sql 'insert into marks default values'; then die 'PostgreSQL acknowledged a write to a failed disk'; fi
    eventually has_metric 1
    prints 0 'ext4 rw,' on_guest grep "$DATA_DISK" /proc/mounts
    eventually prints 2 '' hacluster status
    # Patroni must have been able to disarm the watchdog.
    eventually prints 0 '' on_guest "journalctl --boot --unit patroni --grep 'removed leader key'"
    prints 1 '' on_guest "dmesg | grep 'watchdog did not stop'"
    # `apply` checks the disks only of a node that has changes.
    on_guest sysctl vm.swappiness=60
    prints 1 "$DATA_DISK is mounted read-only" apply
    reboot_guest
    eventually is_serving
    (($(sql 'select count(*) from marks') > rows))
    has_metric 0
}

# in_container True|False COMMAND...: mounts the export as an application's volume, read-only or not. hacluster
# does not manage this Docker, because it requires a packet filter.
in_container() {
    local option
    option=$(on_guest "python3 -c 'import hacluster_node.app.container as c; print(c.mount_option(\"/data\", \"192.168.15.101:/srv/share\", $1))'")
    on_guest docker run --rm --network none "${option@Q}" busybox /busybox "${@:2}"
}

nfs_volume() {
    on_guest 'install -d -m 0777 /srv/share && echo "/srv/share 192.168.15.101(rw,no_subtree_check)" >/etc/exports'
    on_guest 'nfsconf --set nfsd grace-time 10 && systemctl start nfs-server docker'
    on_guest 'tar -c -C /usr/bin busybox | docker import - busybox'
    prints 0 '/data nfs4 rw' in_container False cat /proc/mounts
    in_container False cp /busybox /data/upload
    on_guest cmp /usr/bin/busybox /srv/share/upload
    prints 1 'Read-only file system' in_container True rm -f /data/upload
}

trap stop_guest EXIT
run_phases "$@"
