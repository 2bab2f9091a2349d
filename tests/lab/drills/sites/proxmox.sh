# shellcheck shell=bash
# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

set_version() { lab sh "$1" "bash -s $2" <"$here/../../proxmox/set_version.sh"; }

install_hypervisors() {
    for host in node1 node2; do
        lab sh "$host" 'install /dev/stdin /usr/sbin/pct' <"$here/../../proxmox/pct"
        lab sh "$host" 'cat >install.sh && bash install.sh' <"$here/../../proxmox/install.sh"
        set_version "$host" 6.0.10
    done
}

# add_container NUMBER HYPERVISOR [LINE...]
add_container() {
    add_node "db$1" "192.168.15.6$1" "192.168.15.6$1" "hypervisor = \"$2\"" "container = { id = 10$1 }" "${@:3}"
}

# resize [KEYS]: sets the further keys of db1's container.
resize() { sed -i "s/{ id = 101.*/{ id = 101${1:+, $1} }/" cluster.toml; }

declare_containers() {
    write_inventory 192.168.15.0/24
    sed -i 's/name = "sites"/&, ha = false/' cluster.toml
    for n in 1 2; do
        cat >>cluster.toml <<END
[[proxmox]]
name       = "pve$n"
address    = "192.168.15.10$n"
gateway    = "192.168.15.1"
ostemplate = "local:vztmpl/debian-13.tar"
END
    done
    add_container 1 pve1
    add_container 4 pve2 'jump = ["192.168.15.102"]'
}

refuse_before_any_change() {
    set_version node2 6.0.9
    prints 1 'requires pve-container' apply
    set_version node2 6.0.10
    prints 4 proxmox_container hacluster --verbose plan
    lab link node2 down
    prints 1 'the hypervisor pve2 and all nodes are unreachable' apply
    lab link node2 up
    eventually lab sh node2 true
    [[ -z $(lab sh node1 pct list) ]]
}

provision() {
    apply
    is_converged
    eventually hacluster status
    prints 0 '' hacluster drift-check
    prints 0 100000 hacluster ssh db1 -- cat /proc/self/uid_map
}

grow_but_never_shrink() {
    resize 'disk_gib = 4096'
    prints 1 'instead of 4096G' apply
    resize 'cores = 3, memory_mib = 8192, disk_gib = 1024'
    apply
    for setting in 'cores: 3' 'memory: 8192' size=1T; do prints 0 "$setting" lab sh node1 pct config 101; done
    is_converged
    resize 'memory_mib = 8192'
    prints 1 'cannot shrink' apply
    resize 'disk_gib = 1024'
    prints 1 'pct shutdown 101' apply
    lab sh node1 pct shutdown 101
    apply
    eventually hacluster status
    is_converged
}

survive_a_power_cut() {
    lab kill node2
    prints 4 pve2 apply
    lab boot node2
    eventually hacluster status
}

leave_a_foreign_container_alone() {
    lab sh node2 'sed -i s/hacluster-sites/other/ /etc/pve/lxc/104.conf'
    prints 1 'container 104 exists' apply
    lab sh node2 'sed -i s/other/hacluster-sites/ /etc/pve/lxc/104.conf'
}

destroy_a_node() {
    hacluster node remove db4 --auto-approve
    prints 0 'pct shutdown 104' hacluster apply --auto-approve --allow-destroy
    hacluster ssh pve2 -- pct shutdown 104
    prints 0 --allow-destroy apply
    lab sh node2 pct config 104
    hacluster apply --auto-approve --allow-destroy
    prints 2 'does not exist' lab sh node2 pct config 104
    is_converged
    eventually hacluster status
}

run_steps 'one apply created and provisioned 2 unprivileged containers; one was resized and one destroyed' \
    install_hypervisors declare_containers refuse_before_any_change provision grow_but_never_shrink \
    survive_a_power_cut leave_a_foreign_container_alone destroy_a_node
