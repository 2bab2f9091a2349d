# shellcheck shell=bash
# Runs the lab inside the guest of scenario.sh, on three kinds of machine in turn: a container, a machine
# without systemd, and a machine with systemd. Starts as the guest's PID 1, without arguments.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export PATH=$here/../..:$PATH HACLUSTER_LAB_CACHE=/srv/disk HACLUSTER_LAB_STORE=disk HACLUSTER_LAB_CONTAINERS=1
# The guest is several times slower than the machine.
export HACLUSTER_LAB_SLOWER=3 HACLUSTER_LAB_WAIT=300
CGROUPS=/sys/fs/cgroup
HOST_CGROUP=$CGROUPS/hac-lab/node1
CONTAINER_DATA=/srv/disk/run/store/hosts/node1/containers
BUSYBOX=docker.io/library/busybox:1.36
MIB=1048576
# The phases log to the directory that scenario.sh reads.
cd /mnt/work

on_host() { lab sh node1 "$@" </dev/null; }
kubectl() { on_host k3s kubectl "$@"; }

# outputs TEXT COMMAND...: succeeds if the command succeeds and its whole output is the text.
outputs() {
    local output
    output=$("${@:2}") || return
    [[ $output == "$1" ]] || { echo "expected '$1', got '$output' from: ${*:2}" >&2 && return 1; }
}

# allocate MIB: prints a command that fills a buffer of the given size.
allocate() { echo "dd if=/dev/zero of=/dev/null bs=${1}M count=1"; }
# in_container OPTIONS SCRIPT: runs a shell script in a new Docker container.
in_container() { on_host "docker run --rm $1 $BUSYBOX -c '$2'"; }

# The guest cannot download anything, so its own image takes the place of the hosts' image.
prepare_guest() {
    local image
    outputs cgroup2 findmnt --noheadings --types cgroup,cgroup2 --output FSTYPE
    modprobe -a bridge br_netfilter veth
    read -r _ image _ <<<"$(lab status)"
    mount --mkdir --bind /srv/image "$image"
}

create_host() {
    lab up node1
    outputs running on_host systemctl is-system-running --wait
    install -D "$here/docker.json" "$(lab root node1)/etc/docker/daemon.json"
    lab sh node1 docker load </mnt/kubernetes/nodes/busybox.tar
}

host_has_limits() {
    outputs $((1536 * MIB)) cat "$HOST_CGROUP/memory.max"
    outputs 2048 cat "$HOST_CGROUP/pids.max"
    outputs $((1536 * MIB)) on_host cat $CGROUPS/memory.max
    outputs 'cpu io memory pids' on_host cat $CGROUPS/cgroup.controllers
}

container_has_limits() {
    outputs "$((32 * MIB)) 20 50000 100000" in_container '--memory 32m --pids-limit 20 --cpus 0.5' \
        "cd $CGROUPS && echo \$(cat memory.max pids.max cpu.max)"
}

container_is_killed_at_its_limit() {
    prints 0 $'small 0\n' in_container '--memory 32m' \
        "$(allocate 8); echo small \$?; $(allocate 64); echo large \$?; grep -x \"oom_kill 1\" $CGROUPS/memory.events"
}

# While the OOM killer's victim is still releasing its memory, the next allocation can cause a second kill.
# Exempts the host's running processes, so that the host survives.
exempt_host_from_oom_killer() {
    local pid
    find "$HOST_CGROUP" -name cgroup.procs -exec cat {} + | while read -r pid; do
        echo -1000 2>/dev/null >"/proc/$pid/oom_score_adj" || [[ ! -d /proc/$pid ]]
    done
}

# Uses a unit of its own, because systemd stops the whole unit of an OOM-killed process.
fill_host_memory() { lab enter node1 systemd-run --wait --property OOMScoreAdjust=0 sh -c "exec $(allocate 300)"; }

lab_memory_limits_host() {
    exempt_host_from_oom_killer
    fill_host_memory
    lab memory 256
    outputs $((256 * MIB)) on_host cat $CGROUPS/memory.max
    prints 1 code=killed fill_host_memory
    outputs 'oom_kill 1' on_host grep -w oom_kill $CGROUPS/memory.events
}

reboot_keeps_limits() {
    lab memory 1800
    on_host 'touch /run/before-reboot && systemd-run --quiet --on-active=1 systemctl reboot'
    eventually on_host '! test -e /run/before-reboot -o -e /run/nologin'
    outputs $((1800 * MIB)) on_host cat $CGROUPS/memory.max
    container_has_limits
}

ticks() { lab enter node1 stat --format %s /var/tmp/ticks/log; }
has_ticked_since() { (($(ticks) > $1)); }

pause_freezes_container() {
    local before
    on_host "docker run --detach --name ticker --restart always --volume /var/tmp/ticks:/ticks $BUSYBOX \
        -c 'while echo >>/ticks/log; do sleep 0.5; done'"
    eventually has_ticked_since 0
    lab pause node1
    before=$(ticks)
    sleep 3
    outputs "$before" ticks
    lab resume node1
    eventually has_ticked_since "$before"
}

# When systemd reloads, it tries to disable the controllers that none of its units needs.
controllers_survive_reload() {
    systemctl daemon-reload
    host_has_limits
}

start_kubernetes() {
    local root program
    root=$(lab root node1)
    cp -r /mnt/kubernetes/nodes "$root/opt/kubernetes"
    install k3s "$root/usr/local/bin/"
    install -D "$here/k3s.yaml" "$root/etc/rancher/k3s/config.yaml"
    # The guest's kernel has no iptables, without which kube-proxy and the pod network do not start. Programs
    # that do nothing stand in for it, so Services do not work.
    for program in iptables{,-save,-restore}; do ln -s /usr/bin/true "$root/usr/local/sbin/$program"; done
    # The kubelet requires a clock speed, which user-mode Linux does not report.
    on_host 'sed "1a cpu MHz : 1000.0" /proc/cpuinfo >/run/cpuinfo && mount --bind /run/cpuinfo /proc/cpuinfo'
    on_host systemd-run --unit k3s --property Delegate=yes --property TasksMax=infinity k3s server
    # The stand-in configures the pod network last. Polling with kubectl would slow down its start.
    eventually test -e "$CONTAINER_DATA/rancher/k3s/agent/etc/cni/net.d/10-flannel.conflist"
}

pod_is_killed_at_its_limit() {
    cp "$here/pod.yaml" "$(lab root node1)/root/"
    eventually kubectl create --filename pod.yaml
    kubectl wait --for condition=Ready --timeout 180s pod/limited
    outputs $((32 * MIB)) kubectl exec limited -- busybox cat $CGROUPS/memory.max
    kubectl exec limited -- busybox "$(allocate 8)"
    prints 137 '' kubectl exec limited -- busybox "$(allocate 64)"
    # Under cgroup v2, an OOM kill ends every process of the container, which the kubelet then restarts.
    kubectl wait --for 'jsonpath={.status.containerStatuses[0].lastState.terminated.reason}=OOMKilled' \
        --timeout 120s pod/limited
}

# Prints the number of the host's processes: systemd-nspawn, the container runtimes and the containers' shells.
count_processes() { pgrep --count --exact 'dockerd|containerd.*|kubelet|systemd-nspawn|sh' || true; }
no_cgroup_is_left() { outputs '' find $CGROUPS -path "$1*"; }

power_cut_ends_containers() {
    (($(count_processes) > 0))
    lab kill node1
    no_cgroup_is_left "$HOST_CGROUP"
    eventually outputs 0 count_processes
}

boot_restarts_container() {
    local before
    lab boot node1
    before=$(ticks)
    host_has_limits
    on_host systemctl start docker
    eventually has_ticked_since "$before"
}

down_leaves_nothing() {
    lab down
    no_cgroup_is_left $CGROUPS/hac-lab
    eventually outputs 0 count_processes
}

# Runs this script in PID and cgroup namespaces whose root cgroup holds processes, as a CI job in Docker does.
machine_is_container() {
    echo '+cpu +io +memory +pids' >$CGROUPS/cgroup.subtree_control
    mkdir $CGROUPS/job
    unshare --pid --fork --mount-proc sh -ec \
        "echo 0 >$CGROUPS/job/cgroup.procs; exec unshare --cgroup bash $here/phases.sh container"
    rmdir $CGROUPS/job/init $CGROUPS/job
    echo '-cpu -io -memory -pids' >$CGROUPS/cgroup.subtree_control
}

machine_without_systemd() {
    run_phases create_host host_has_limits container_is_killed_at_its_limit reboot_keeps_limits \
        lab_memory_limits_host down_leaves_nothing
}

machine_with_systemd() {
    cp "$here/phases.service" /etc/systemd/system/
    exec /usr/lib/systemd/systemd --unit=phases.service --show-status=no
}

# Prints the host's logs if a phase has failed, and then powers the guest off.
power_off() {
    if [[ ! -e passed ]]; then
        tail -n 20 /srv/disk/run/hosts/node1/console.log || true
        timeout 30 lab enter node1 journalctl --no-pager --lines 60 || true
    fi
    systemctl poweroff --force --force
}

case ${1:-init} in
    init)
        trap power_off EXIT
        run_phases prepare_guest machine_is_container machine_without_systemd machine_with_systemd
        ;;
    container)
        umount $CGROUPS
        mount -t cgroup2 cgroup2 $CGROUPS
        run_phases create_host host_has_limits container_has_limits down_leaves_nothing
        ;;
    systemd)
        trap power_off EXIT
        run_phases create_host controllers_survive_reload container_has_limits pause_freezes_container \
            start_kubernetes pod_is_killed_at_its_limit power_cut_ends_containers boot_restarts_container down_leaves_nothing
        uname -r >passed
        ;;
esac
