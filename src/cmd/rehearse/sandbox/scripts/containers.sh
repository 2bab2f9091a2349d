# Prepares a host to run containers: directories on which overlays work, and cgroup controllers of its
# own, in the cgroup version that the machine uses. carry-containers does the rest from inside the host.
# shellcheck shell=bash

# The cgroup limits of each host. A kubelet sees all memory of the machine, and would let its pods use it.
# The memory limit has one name in cgroup v1 and another in cgroup v2.
CARRIER_LIMITS=(memory.limit_in_bytes=1536M memory.max=1536M pids.max=2048)

# Succeeds if the machine uses only cgroup v2. A hybrid machine has its controllers in cgroup v1.
has_unified_cgroups() { [[ -e /sys/fs/cgroup/cgroup.controllers ]]; }
has_memory_controller() { [[ -d /sys/fs/cgroup/memory ]] || grep -qsw memory /sys/fs/cgroup/cgroup.controllers; }

# Prints the directory for a host's container data, which is deleted together with the host's disk.
containers_of() { say "$STORE/hosts/$1/containers"; }
carries_containers() { [[ -d $(containers_of "$1") ]]; }

make_carrier() {
    local root dir
    root=$(root_of "$1")
    dir=$(containers_of "$1")
    has_memory_controller || die "cannot run containers on $1: this machine has no memory cgroup controller"
    # Errors are shown here, whereas those of a starting host go to its console log.
    ! has_unified_cgroups || delegate_to_sandbox
    mkdir -p "$dir"/{docker,kubelet,rancher/k3s/agent/etc/containerd/config-v3.toml.d}
    install -m 0755 "$SANDBOX/carry-containers" "$root/usr/local/sbin/"
    install -m 0644 "$SANDBOX/carry-containers.service" "$root/etc/systemd/system/"
    systemctl --root="$root" --quiet enable carry-containers.service
    # containerd lowers the OOM score of some processes, which the machine may not permit.
    printf '[plugins."io.containerd.cri.v1.runtime"]\nrestrict_oom_score_adj = true\n' \
        >"$dir/rancher/k3s/agent/etc/containerd/config-v3.toml.d/lab.toml"
}

# Prints the extra arguments for systemd-nspawn. The last one is passed to the host's systemd.
carrier_options() {
    local dir
    dir=$(containers_of "$1")
    printf '%s\n' --system-call-filter='@keyring bpf' --bind=/dev/kmsg \
        --bind="$dir/rancher:/var/lib/rancher" --bind="$dir/kubelet:/var/lib/kubelet" \
        --bind="$dir/docker:/var/lib/docker"
    has_unified_cgroups || say SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1
}

# set_carrier_limits CGROUP: sets the limits that belong to the controllers of the cgroup.
set_carrier_limits() {
    local limit
    for limit in "${CARRIER_LIMITS[@]}"; do
        [[ ! -e $1/${limit%=*} ]] || say "${limit#*=}" >"$1/${limit%=*}"
    done
}

# enable_controllers CGROUP: makes the controllers that containers use available to the children of a v2 cgroup.
enable_controllers() {
    grep -owE 'cpu|cpuset|io|memory|pids' "$1/cgroup.controllers" | sed 's/^/+/' | paste -sd ' ' >"$1/cgroup.subtree_control"
}

# If the machine is itself a container, its root cgroup can enable controllers only while it holds no
# process. Moves those processes to the child cgroup `init`, as Docker-in-Docker does. The true root
# cgroup, which has no `cgroup.type`, is exempt from that rule.
enable_root_controllers() {
    local root=/sys/fs/cgroup pids pid
    if [[ -e $root/cgroup.type ]]; then
        mapfile -t pids <"$root/cgroup.procs"
        for pid in "${pids[@]}"; do
            mkdir -p "$root/init"
            # The process may have exited in the meantime.
            say "$pid" 2>/dev/null >"$root/init/cgroup.procs" || true
        done
    fi
    enable_controllers "$root" 2>/dev/null
}

# Passes the v2 controllers down to the children of NS. The machine's systemd cannot take them away
# again, because the kernel does not disable a controller that a child cgroup has enabled.
delegate_to_sandbox() {
    local ours=/sys/fs/cgroup/$NS
    wait_for 5 enable_root_controllers || die "cannot enable the cgroup controllers in /sys/fs/cgroup/cgroup.subtree_control"
    mkdir -p "$ours"
    enable_controllers "$ours"
    # The default weight is that of one service. Use that of two busy services on each of four hosts.
    [[ ! -e $ours/cpu.weight ]] || say 800 >"$ours/cpu.weight"
}

# Passes the v2 controllers down to a host, and sets its limits. systemd-nspawn enables the
# controllers in the cgroups that it creates.
delegate_to_host() {
    delegate_to_sandbox
    enable_controllers "$(cgroup_of "$1")"
    set_carrier_limits "$(cgroup_of "$1")"
}

# Moves the calling process into NS/HOST below its current cgroup in each v1 hierarchy, so that the
# host cannot see the cgroups of other hosts, and sets the limits of the host.
enter_legacy_cgroups() {
    local hierarchies hierarchy controllers path ours file
    # Read the whole file first, because it changes with each move.
    mapfile -t hierarchies </proc/self/cgroup
    for hierarchy in "${hierarchies[@]}"; do
        IFS=: read -r _ controllers path <<<"$hierarchy"
        [[ $controllers ]] || continue
        path=/sys/fs/cgroup/${controllers#name=}${path%/}
        ours=$path/$NS
        mkdir -p "$ours"
        # A process cannot enter a cpuset without CPUs and memory nodes. Child cgroups inherit the
        # CPUs and memory nodes set here.
        for file in cpuset.cpus cpuset.mems; do
            [[ ! -e $ours/$file ]] || cat "$path/$file" >"$ours/$file"
        done
        say 1 >"$ours/cgroup.clone_children"
        # The default weight is that of one process. Use that of two busy services on each of four hosts.
        [[ ! -e $ours/cpu.shares ]] || say 8192 >"$ours/cpu.shares"
        mkdir -p "$ours/$1"
        set_carrier_limits "$ours/$1"
        say "$BASHPID" >"$ours/$1/cgroup.procs"
    done
}

# limit_memory MIB: limits the memory of every running host, until the host stops.
limit_memory() {
    local mib=${1:?lab memory MIB} host pid path
    for host in $(made_hosts); do
        pid=$(leader "$host") || continue
        carries_containers "$host" || die "$host has no memory cgroup of its own: create it with HACLUSTER_LAB_CONTAINERS=1"
        if has_unified_cgroups; then
            # The second cgroup is the root that the host sees.
            say "${mib}M" | tee "$(cgroup_of "$host")"/{,box/payload/}memory.max >/dev/null
        else
            path=$(sed -n "s|^[0-9]*:memory:\(.*/$NS/$host\)\(/.*\)\?$|\1|p" "/proc/$pid/cgroup")
            say "${mib}M" >"/sys/fs/cgroup/memory${path:?}/memory.limit_in_bytes"
        fi
    done
}
