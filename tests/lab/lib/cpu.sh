# Slows a host down, like a small board or a busy virtual machine.
# shellcheck shell=bash

# limit_cpu HOST PERCENT: limits a running host to that share of one core, until it stops.
limit_cpu() {
    local host=${1:?lab cpu HOST PERCENT} quota=$((${2:?lab cpu HOST PERCENT} * 1000)) path
    carries_containers "$host" || die "$host has no CPU cgroup of its own: create it with HACLUSTER_LAB_CONTAINERS=1"
    if has_unified_cgroups; then
        say "$quota 100000" >"$(cgroup_of "$host")/cpu.max"
    else
        path=$(sed -En "s#^[0-9]+:cpu(,cpuacct)?:(.*/$NS/$host)(/.*)?\$#\2#p" "/proc/$(leader "$host")/cgroup")
        say "$quota" >"/sys/fs/cgroup/cpu${path:?}/cpu.cfs_quota_us"
    fi
}
