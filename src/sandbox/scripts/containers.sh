# Prepares a host to run containers: directories on which overlays work, and its own cgroup v1
# hierarchies. carry-containers does the rest from inside the host.
# shellcheck shell=bash

# The cgroup limits of each host. A kubelet sees all memory of the machine, and would let its pods use it.
CARRIER_LIMITS=(memory.limit_in_bytes=1536M pids.max=2048)

# Prints the directory for a host's container data, which is deleted together with the host's disk.
containers_of() { say "$STORE/hosts/$1/containers"; }
carries_containers() { [[ -d $(containers_of "$1") ]]; }

make_carrier() {
    local root dir
    root=$(root_of "$1")
    dir=$(containers_of "$1")
    [[ -d /sys/fs/cgroup/memory ]] || die "hosts carry containers only where this machine has control groups of version 1"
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
        --bind="$dir/docker:/var/lib/docker" SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1
}

# Moves the calling process into NS/HOST below its current cgroup in each v1 hierarchy, so that the
# host cannot see the cgroups of other hosts, and sets the limits of the host.
enter_legacy_cgroups() {
    local hierarchies hierarchy controllers path ours file limit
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
        for limit in "${CARRIER_LIMITS[@]}"; do
            file=$ours/$1/${limit%=*}
            [[ ! -e $file ]] || say "${limit#*=}" >"$file"
        done
        say "$BASHPID" >"$ours/$1/cgroup.procs"
    done
}

# limit_memory MIB: limits the memory of every running host, until the host stops.
limit_memory() {
    local mib=${1:?lab memory MIB} host pid path
    for host in $(made_hosts); do
        pid=$(leader "$host") || continue
        path=$(sed -n "s|^[0-9]*:memory:\(.*/$NS/$host\)\(/.*\)\?$|\1|p" "/proc/$pid/cgroup")
        [[ $path ]] || die "$host has no memory cgroup of its own: create it with HACLUSTER_LAB_CONTAINERS=1"
        say "${mib}M" >"/sys/fs/cgroup/memory$path/memory.limit_in_bytes"
    done
}
