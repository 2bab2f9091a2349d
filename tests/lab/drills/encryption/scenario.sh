# shellcheck shell=bash
# Encrypts the data of node1, a guest with a real kernel. The container `nas` runs Tang. Requires x86-64.
# The phase `download` runs first, outside the lab's network. The guest ends with this script, so start with
# the phase `resume_guest` to repeat later phases in a kept lab.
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
export HACLUSTER_FILE=guest/cluster.toml HACLUSTER_LAB_SLOWER=$((2 * ${HACLUSTER_LAB_SLOWER:-1}))
GUEST_SECONDS=$((900 * HACLUSTER_LAB_SLOWER))
PACKAGES=(kmod udev dmsetup e2fsprogs clevis clevis-luks cryptsetup-bin)
DIRECTORIES=(/var/lib/postgresql /var/lib/etcd-patroni /srv/uploads)
PLANTED=planted-9e04b7d1c5
CONTROL=control-83d2a6f417
RECOVERY_KEY=encryption-recovery_key

on_guest() { timeout $((90 * HACLUSTER_LAB_SLOWER)) lab sh node1 "$@" </dev/null; }
on_nas() { lab sh nas "$@" </dev/null; }
# The statement is not an argument, because the journal on the root disk records the command line of runuser.
sql() { on_guest "cd / && echo '$1' | runuser -u postgres -- psql -XAt -v ON_ERROR_STOP=1"; }
boot_id() { timeout 20 lab sh node1 cat /proc/sys/kernel/random/boot_id </dev/null; }
has_booted_since() { [[ $(boot_id || echo "$1") != "$1" ]]; }
is_listening() { pg_isready --quiet --host 192.168.15.101; }
is_down() { ! is_listening; }
apply_encryption() { hacluster apply --auto-approve --no-diff --target encryption; }
on_one_line() { "$@" 2>&1 | tr -s ' \n' ' '; }

# disk_has disk|spare-disk TEXT: searches the file behind the guest's root disk or /dev/ubdb.
disk_has() { LC_ALL=C grep -qF "$2" "$RUN/guest/$1"; }

write_inventory() {
    mkdir -p guest
    {
        cat "$here/cluster.toml"
        echo "thumbprint = \"${1:-$(on_nas tang-show-keys)}\""
        echo '[ssh]'
        grep -E '^(user|key|known_hosts) ' cluster.toml
    } >"$HACLUSTER_FILE"
}

# Resets the kernel, which neither stops a service nor writes its caches.
cut_guest_power() {
    BOOT_BEFORE=$(boot_id)
    on_guest systemd-run --quiet --on-active=1 --timer-property AccuracySec=1s reboot --force --no-sync
    eventually is_down
}

# Waits for PostgreSQL without a login, and then checks its data.
returns_with_data() {
    eventually is_listening
    has_booted_since "$BOOT_BEFORE"
    eventually sql 'insert into marks default values'
    prints 0 "$PLANTED" sql 'select mark from marks'
}

download() {
    lab packages "${PACKAGES[@]}" tang
    ensure_guest_kernel
}

create_guest() {
    local policy apt=(DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install)
    on_nas "${apt[@]}" tang >/dev/null
    on_nas systemctl start tangd.socket
    on_nas "systemd-run --quiet --unit time-server chronyd -n -x 'local stratum 2' 'allow 192.168.15.0/24'"
    # udev must not start in the container, which shares the machine's kernel.
    policy=$(lab root node1)/usr/sbin/policy-rc.d
    install <(printf '#!/bin/sh\nexit 101\n') "$policy"
    lab sh node1 "${apt[@]}" "${PACKAGES[@]}" >/dev/null
    rm "$policy"
    replace_host_with_guest "$GUEST_SECONDS" node1
    write_inventory
    eventually answers node1
    hacluster secrets init
}

resume_guest() {
    # shellcheck disable=SC2034 # start_guest reads it
    local GUEST_NETWORK=("${INSIDE[@]}")
    on_nas systemctl start tangd.socket
    write_inventory
    start_guest "$GUEST_SECONDS" "$RUN/guest/console.log" boot_host_guest "$(ensure_guest_kernel)" "$RUN/guest"
    eventually answers node1
    if on_guest systemctl -q is-enabled patroni; then eventually sql 'create temp table writable ()'; fi
}

# The search finds the data on the refused device, which shows that it would also find the planted value.
refuse_used_device() {
    on_guest "mkswap -q /dev/ubdb && echo $CONTROL | dd of=/dev/ubdb bs=1M seek=1 conv=fsync status=none"
    prints 1 'formats only a blank device' on_one_line apply
    prints 0 swap on_guest blkid -p /dev/ubdb
    disk_has spare-disk "$CONTROL"
    on_guest 'dd if=/dev/zero of=/dev/ubdb bs=1M count=2 conv=fsync status=none'
    on_guest 'mkdir -p /srv/uploads && touch /srv/uploads/photo'
    prints 1 'would hide existing files' on_one_line apply
    on_guest rm /srv/uploads/photo
}

refuse_other_server() {
    write_inventory "$(printf 'A%.0s' {1..43})"
    prints 1 'Clevis cannot use the pin' on_one_line apply_encryption
    prints 2 '' on_guest blkid -p /dev/ubdb
    write_inventory
}

provision() {
    apply
    is_converged
    on_guest hacluster-encryption healthy
}

plant_value() {
    local directory
    sql "drop table if exists marks; create table marks as select \$\$$PLANTED\$\$::text as mark; checkpoint"
    on_guest "etcdctl put planted $PLANTED && echo $PLANTED >/srv/uploads/note && echo $CONTROL >/root/note && sync"
    for directory in "${DIRECTORIES[@]}"; do
        prints 0 /dev/mapper/hacluster-data on_guest "grep -rqF $PLANTED $directory && findmnt -no SOURCE $directory"
    done
    has_no_plaintext
}

has_no_plaintext() {
    on_guest sync
    disk_has disk "$CONTROL"
    disk_has spare-disk '"type":"clevis"'
    prints 1 '' disk_has spare-disk "$PLANTED"
    prints 1 '' disk_has disk "$PLANTED"
    disk_lacks_recovery_key
}

disk_lacks_recovery_key() {
    local key
    key=$(hacluster secrets get "$RECOVERY_KEY")
    prints 1 '' disk_has disk "$key"
}

# The later phases thereby also test the renewed key slots.
rotate_recovery_key() {
    hacluster secrets get "$RECOVERY_KEY" >guest/previous-key
    hacluster secrets rotate "$RECOVERY_KEY"
    apply_encryption
    [[ $(on_guest "cryptsetup luksDump /dev/ubdb | grep -c ': luks2$'") == 2 ]]
}

power_cut() {
    cut_guest_power
    returns_with_data
}

cut_power_without_tang() {
    on_nas systemctl stop tangd.socket
    cut_guest_power
    eventually has_booted_since "$BOOT_BEFORE"
    eventually on_guest "journalctl -q --boot --unit hacluster-encryption --grep 'volume is locked'"
}

is_past() { ((SECONDS > $1)); }

# Tang returns after systemd's default timeout of 90 s.
late_tang() {
    local tang_returns
    cut_power_without_tang
    tang_returns=$((SECONDS + 90))
    prints 1 'Operation not permitted' on_guest touch /var/lib/postgresql/file
    prints 1 'volume is locked' on_one_line apply
    has_no_plaintext
    eventually is_past "$tang_returns"
    prints 0 waiting on_guest systemctl list-jobs patroni.service
    prints 0 waiting on_guest systemctl list-jobs etcd-patroni@node1.service
    on_nas systemctl start tangd.socket
    returns_with_data
}

unlock() { hacluster ssh --root node1 hacluster-encryption unlock; }

unlock_by_hand() {
    cut_power_without_tang
    prints 2 'No key available' unlock <guest/previous-key
    hacluster secrets get "$RECOVERY_KEY" | unlock
    returns_with_data
    prints 7 'curl' on_guest hacluster-encryption healthy
    on_nas systemctl start tangd.socket
}

refuse_removal() {
    sed -i 's/^enabled     = true/enabled     = false/' "$HACLUSTER_FILE"
    prints 1 'encrypted-volume in /var/lib/hacluster-encryption on node1 is abandoned' on_one_line apply
    write_inventory
}

trap stop_guest EXIT
run_phases "$@"
