# Boots a set of hosts and waits for SSH, and removes the whole sandbox.
# shellcheck shell=bash

# lab_ssh [USER@]HOST COMMAND...: runs a command on a host over SSH, as root by default.
lab_ssh() {
    local host=${1#*@} user=root
    [[ $1 != *@* ]] || user=${1%%@*}
    shift
    # The default key exchange of some OpenSSH clients takes 0.3 s of CPU time.
    inside ssh -F none -i "$KEY" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR \
        -o UserKnownHostsFile="$KNOWN_HOSTS" -o GlobalKnownHostsFile=none -o StrictHostKeyChecking=yes \
        -o KexAlgorithms=^curve25519-sha256 \
        -o ControlMaster=no -o ControlPath=none -o ConnectTimeout=5 "$user@${ADDRESS[$host]}" "$@"
}

# Root can log in while a host is still booting, but other users must wait until /run/nologin is
# gone.
answers() { lab_ssh "$1" '! test -e /run/nologin' </dev/null &>/dev/null; }

# Waits for a host to boot. A fresh host is awaited until systemd has finished starting. A used host
# only has to accept SSH, because its services may wait a long time for their peers.
await_host() {
    local host=$1 fresh=$2 start=$3 state=running
    wait_for "${HACLUSTER_LAB_WAIT:-120}" answers "$host" || {
        note "$host does not answer; its console: $RUN/hosts/$host/console.log"
        return 1
    }
    if [[ $fresh == fresh ]]; then
        state=$(lab_ssh "$host" 'timeout 30 systemctl is-system-running --wait' </dev/null || true)
    fi
    printf '%-8s %-15s %s, %s\n' "$host" "${ADDRESS[$host]}" "$state" "$(since "$start")"
}

# start_all START_MS fresh|used HOST...: starts the hosts and waits for them in parallel.
start_all() {
    local start=$1 fresh=$2 host job jobs=() failed=0
    shift 2
    for host; do start_host "$host"; done
    for host; do
        await_host "$host" "$fresh" "$start" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || failed=1; done
    return $failed
}

remove_sandbox() {
    local dir hosts=()
    for dir in "$RUN"/hosts/*/; do [[ ! -d $dir ]] || hosts+=("$(basename "$dir")"); done
    cut_power "${hosts[@]}"
    kill_every_host
    for dir in "${hosts[@]}"; do remove_overlay "$dir"; done
    remove_cgroups "$NS"
    remove_network
    remove_store
    ! mountpoint -q "$RUN/cgroup2" || umount "$RUN/cgroup2"
    rm -rf --one-file-system "$RUN"
}
