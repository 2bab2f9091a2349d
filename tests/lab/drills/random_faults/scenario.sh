# shellcheck shell=bash disable=SC2016
# scenario.sh three-nodes|nas SEED ROUNDS PHASE...
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

LAYOUT=$1 SEED=$2 ROUNDS=$3
NODES=(node1 node2 node3) OPTIONS=() DISKS=()
[[ $LAYOUT != nas ]] || NODES+=(nas) OPTIONS+=(--nas 192.168.15.50)
export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2

rounds() { /usr/bin/python3 -B "$here/rounds.py" "$@" >&3; }

# The kernel frees a detached device once its host has unmounted it.
[[ ${HACLUSTER_LAB_KEEP:-} ]] || trap '((${#DISKS[@]} == 0)) || losetup --detach "${DISKS[@]}"' EXIT

# Moves /var/lib to a file system of its own, which a fault can freeze or fill.
add_disk() {
    local image
    image=$(mktemp -p /dev/shm)
    truncate -s 4G "$image"
    mkfs.ext4 -q -m 0 -d "$(lab root "$1")/var/lib" "$image"
    DISKS+=("$(losetup --find --show "$image")")
    rm "$image"
    lab enter "$1" sh -ec "mknod /disk b $(stat -c '%Hr %Lr' "${DISKS[-1]}"); echo /disk /var/lib ext4 discard >>/etc/fstab
        systemctl daemon-reload; mount /var/lib"
}

install() {
    local node
    [[ $LAYOUT == nas ]] || lab kill nas
    for node in "${NODES[@]}"; do add_disk "$node"; done
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} "${OPTIONS[@]}" --name cold --accept-new
    cat >>$HACLUSTER_FILE <<END

[postgres.parameters]
max_files_per_process = 1000
END
    apply
    eventually prints 0 full hacluster backup list
}

on() { lab enter "$1" sh -ec "cd /; $2"; }
find_primary() { hacluster --json status | jq -er 'select(.type == "status").patroni_leader.name'; }
as_postgres() { lab enter "$1" runuser -u postgres -- psql -XAtq -c "$2"; }

# Every service restarts, a query has no OOM protection, and a sort cannot fill a disk that is nearly full.
protections() {
    local unit units primary
    primary=$(find_primary)
    units=$(on "$primary" 'cat /var/lib/hacluster/ledger.json' | grep -oP 'unit:\K[^"]+\.service' | grep -vx chrony.service)
    for unit in $units; do
        [[ $(on "$primary" "systemctl show -P Type,Restart,LoadState $unit") =~ always|oneshot|masked ]]
    done
    prints 0 PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj on "$primary" 'cat /proc/$(head -n 1 /var/lib/postgresql/*/cold/postmaster.pid)/environ | tr "\0" " "'
    on "$primary" 'fallocate -l $(($(df --output=avail /var/lib | tail -n 1) / 1024 - 285))M /var/lib/filler'
    prints 1 'canceling statement' as_postgres "$primary" \
        "select count(*) from (select repeat(md5(g::text), 50) r from generate_series(1, 400000) g order by 1 offset 0) s where r <> ''"
    on "$primary" 'rm /var/lib/filler; ! journalctl -u patroni | grep "No space left"'
}

# Soon after a replacement, a hung primary is kept, and only reported.
no_chain() {
    local primary postmaster
    primary=$(find_primary)
    postmaster=$(on "$primary" 'head -n 1 /var/lib/postgresql/*/cold/postmaster.pid')
    on "$primary" "/usr/local/sbin/etcdctl put /hac/cold/replaced former; kill -STOP $postmaster; sleep 10"
    prints 2 "the primary on $primary cannot commit: its postmaster accepts no connections" hacluster status
    prints 0 'former was replaced within the last ten minutes' hacluster logs commit-check --on "$primary"
    on "$primary" "kill -CONT $postmaster"
    eventually hacluster status
    [[ $(find_primary) == "$primary" ]]
}

known_faults() { rounds cases "$here/all-layouts.txt" "$here/$LAYOUT.txt"; }

without_strict_mode() {
    [[ $LAYOUT != nas ]] || return 0
    sed -i '/^\[postgres\]/a synchronous_mode_strict = false' $HACLUSTER_FILE
    prints 0 synchronous_mode_strict hacluster apply --auto-approve
    rounds cases "$here/not-strict.txt"
    sed -i /^synchronous_mode_strict/d $HACLUSTER_FILE
    apply
}

lost_primaries() {
    local steps=()
    for _ in $(seq $((ROUNDS / 25 + 1))); do steps+=('power P; limit 10' 'partition P; limit 10'); done
    rounds run "${steps[@]}"
}

random_faults() { rounds draw "$SEED" "$ROUNDS"; }

run_phases "${@:4}"
