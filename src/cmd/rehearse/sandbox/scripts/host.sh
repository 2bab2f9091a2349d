# Power control of hosts: start, state, power cut, clean shutdown and freezing. Each host is a
# systemd-nspawn container in its own v2 cgroup, NS/HOST.
# shellcheck shell=bash

# Prints the mount point of the cgroup v2 hierarchy. Uses the machine's mount (unified or hybrid),
# or creates one if the machine has only cgroup v1.
cgroup_root() {
    local found
    found=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)
    if [[ -z $found ]]; then
        found=$RUN/cgroup2
        mkdir -p "$found"
        mount -t cgroup2 hac-lab "$found"
    fi
    say "$found"
}

cgroup_of() { say "$(cgroup_root)/$NS/$1"; }

# remove_cgroups NS[/HOST]: removes the cgroup from every hierarchy, at whatever depth it was
# created.
remove_cgroups() {
    local roots
    mapfile -t roots < <(awk '$3 ~ /^cgroup/ { print $2 }' /proc/self/mounts)
    find "${roots[@]}" -depth -type d \( -path "*/$1" -o -path "*/$1/*" \) -exec rmdir {} + 2>/dev/null || true
}

# Prints "PID START_TICKS", which identifies a process even if its PID is reused. Prints nothing for
# a zombie, because init is slow to reap on some machines.
process_mark() {
    awk -v pid="$1" '{ sub(/.*\) /, "") } !/^Z/ { print pid, $20 }' "/proc/$1/stat" 2>/dev/null
}

# Prints the PID of the host's keep-running loop, if the loop is alive.
supervisor() {
    local mark file=$RUN/hosts/$1/supervisor
    [[ -e $file ]] || return 1
    mark=$(<"$file")
    [[ $mark && $(process_mark "${mark%% *}") == "$mark" ]] && say "${mark%% *}"
}

# Prints the children of a single-threaded process. pgrep reads all of /proc, but not every kernel has the list.
children_of() { cat "/proc/$1/task/$1/children" 2>/dev/null || pgrep -P "$1"; }

# Prints the PID of the host's init as seen from this machine. It changes when the host reboots.
leader() {
    local parent pid
    parent=$(supervisor "$1") && read -r parent _ <<<"$(children_of "$parent")" && [[ $parent ]] || return 1
    for pid in $(children_of "$parent"); do
        grep -qsP '^NSpid:.*\t1$' "/proc/$pid/status" && say "$pid" && return
    done
    return 1
}

# enter_host HOST COMMAND...: runs a command in the host's namespaces but not in its cgroup, so that
# it works while the host is paused.
enter_host() {
    local pid
    pid=$(leader "$1") || die "$1 is off"
    shift
    exec nsenter --target "$pid" --mount --uts --ipc --net --pid -- "$@"
}

state_of() {
    local frozen
    frozen=$(cgroup_of "$1")/cgroup.freeze
    if [[ ! -e $RUN/hosts/$1/made ]]; then say absent
    elif ! supervisor "$1" >/dev/null; then say off
    elif [[ $(cat "$frozen" 2>/dev/null) == 1 ]]; then say paused
    else say running; fi
}

# Closes the caller's file descriptors, because a pipe that a container inherits would never reach
# EOF.
close_inherited() {
    local fd
    for fd in /proc/self/fd/*; do
        fd=${fd##*/}
        ((fd <= 2 || fd == 255)) || eval "exec $fd>&-"
    done
}

exec_host() {
    local cgroup more=() version=1
    cgroup=$(cgroup_of "$1")
    if carries_containers "$1"; then
        mapfile -t more < <(carrier_options "$1")
        if has_unified_cgroups; then
            delegate_to_host "$1"
        else
            version=0
            enter_legacy_cgroups "$1"
        fi
    fi
    cd /
    close_inherited
    exec env -i PATH="$PATH" LC_ALL=C.UTF-8 SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=$version \
        setsid nsenter --net="/run/netns/$NS" "$SANDBOX/keep-running" "$cgroup" \
        systemd-nspawn --quiet --directory="$(root_of "$1")" --boot --machine="$1" \
        --register=no --keep-unit --settings=no --network-bridge=br0 \
        --resolv-conf=off --timezone=off --link-journal=no --console=read-only \
        --capability=all --drop-capability=CAP_SYS_TIME "${more[@]}"
}

start_host() {
    local host=$1
    [[ $(state_of "$host") == off ]] || return 0
    clear_host "$host"
    mount_root "$host"
    mkdir -p "$(cgroup_of "$host")"
    exec_host "$host" </dev/null >"$RUN/hosts/$host/console.log" 2>&1 &
    process_mark $! >"$RUN/hosts/$host/supervisor"
}

# Removes the leftovers of a host, such as after a crash of the lab: processes, cgroups and network
# link.
clear_host() {
    local host=$1 cgroup
    cgroup=$(cgroup_of "$host")
    [[ ! -d $cgroup ]] || kill_cgroup "$cgroup"
    remove_cgroups "$NS/$host"
    wait_for 10 cable_gone "$host" || inside ip link delete "$(cable "$host")"
    rm -f "$RUN/hosts/$host/supervisor"
}

kill_cgroup() {
    local cgroup=$1
    [[ ! -e $cgroup/cgroup.freeze ]] || say 0 >"$cgroup/cgroup.freeze"
    if [[ -e $cgroup/cgroup.kill ]]; then
        say 1 >"$cgroup/cgroup.kill"
    else
        find "$cgroup" -name cgroup.procs -print0 | xargs -0 cat | xargs -r kill -KILL 2>/dev/null || true
    fi
    wait_for 20 cgroup_empty "$cgroup" || die "processes in $cgroup do not end"
}

kill_every_host() {
    local cgroup
    for cgroup in "$(cgroup_root)/$NS"/*/; do
        [[ ! -d $cgroup ]] || kill_cgroup "${cgroup%/}"
    done
}

cgroup_empty() { grep -qs '^populated 0' "$1/cgroup.events"; }
is_off() { ! supervisor "$1" >/dev/null && cable_gone "$1"; }

# Cuts the power of all given hosts at the same instant. The links go down first: the kernel closes
# the sockets of a killed process, but a real power cut does not notify any peer.
cut_power() {
    local host pid pids=()
    for host; do
        pid=$(leader "$host") && pids+=("$pid")
    done
    pull_cables "$@"
    ((${#pids[@]} == 0)) || kill -KILL "${pids[@]}" 2>/dev/null || true
    freeze_hosts 0 "$@"
    settle_off "$@"
}

# Shuts hosts down cleanly, as `systemctl poweroff` does (SIGRTMIN+4 to PID 1).
shut_down() {
    local host pid
    for host; do
        if pid=$(leader "$host"); then kill -RTMIN+4 "$pid"; fi
    done
    for host; do
        wait_for "${HACLUSTER_LAB_WAIT:-120}" is_off "$host" || die "$host does not shut down"
    done
    settle_off "$@"
}

settle_off() {
    local host
    for host; do
        wait_for 20 is_off "$host" || note "$host: nspawn stays, killing its control group"
        clear_host "$host"
        unmount_root "$host"
    done
}

# freeze_hosts 1|0 HOST...: freezes (1) or unfreezes (0) every process of the hosts.
freeze_hosts() {
    local frozen=$1 host cgroup
    shift
    for host; do
        cgroup=$(cgroup_of "$host")
        [[ ! -e $cgroup/cgroup.freeze ]] || say "$frozen" >"$cgroup/cgroup.freeze"
    done
    for host; do
        cgroup=$(cgroup_of "$host")
        [[ -e $cgroup/cgroup.events ]] || continue
        wait_for 10 grep -q "^frozen $frozen" "$cgroup/cgroup.events" || die "$host does not freeze"
    done
}
