# shellcheck shell=bash disable=SC2016,SC2154
# The phases of scenario.sh that follow a procedure of the manual.

# commands_of PAGE HEADING N: prints the Nth shell block below a heading of the manual.
commands_of() {
    awk -v heading="## $2" -v wanted="$3" '/^## / { is_inside = $0 == heading } /^ *```$/ { block = 0 }
        is_inside && block == wanted { print } is_inside && /```sh/ { block = ++count }' "$here/../../../../docs/guides/$1" | grep .
}

# The nodes lose power and return in another subnet. node1, which would start first, has missed the last row.
new_addresses() {
    local rows commands
    make_primary node2
    on node1 'systemctl stop patroni'
    sql 'insert into rows default values'
    rows=$(sql 'select count(*) from rows')
    on_all 'sed -i s/192.168.15/192.168.16/ /etc/systemd/network/10-host0.network; sync'
    lab kill
    ip address replace 192.168.16.1/24 dev br0
    # The lab waits for the old addresses.
    HACLUSTER_LAB_WAIT=10 lab boot || :
    sed 's/192.168.15/192.168.16/g' "$(sed -n 's/^known_hosts *= "\(.*\)"/\1/p' cluster.toml)" >known_hosts
    sed -i 's/192.168.15/192.168.16/; s|^known_hosts.*|known_hosts = "'"$PWD"'/known_hosts"|' cluster.toml
    commands=$(commands_of nodes.md 'Change the addresses of all nodes' 1)
    eval "${commands//shop/cold}"
    log_in
    is_healthy
    is_converged
    [[ $(sql 'select count(*) from rows' port=6432) == "$rows" ]]
    eventually has_all_rows
    hacluster backup now
}

install_on_debian_12() { POSTGRES=15 install; }

# Gives the hosts Debian 13's packages, which stands in for the new release name in their apt sources.
download() {
    local -x HACLUSTER_LAB_OS=trixie HACLUSTER_LAB_INSTALLED=0
    local image host root
    image=$(lab image)
    for host in "${HOSTS[@]}"; do
        root=$(lab root "$host")
        cp -n "$image"/srv/repo/*.deb "$root/srv/repo/"
        cp "$image/srv/repo/Packages" "$root/srv/repo/"
    done
    dpkg-query --admindir="$image/var/lib/dpkg" -Wf '${Package}\n' | xargs lab packages --reinstall
}

upgrade_debian() {
    local node commands
    # Patroni 3.0 omits the name that `primary` reads.
    [[ $(status .patroni_leader.name) == node1 ]] || hacluster switchover node1 --auto-approve
    start_writers "$TARGET $(timeouts)"
    commands=$(commands_of updates.md 'Upgrade Debian' 1)
    for node in node3 node2 nas node1; do
        eval "${commands//node3/$node}"
        lab off $node
        lab boot $node
        eventually prints 0 number status ".members[] | select(.host == \"$node\").lag_bytes | type"
        hacluster node undrain $node
    done
    eval "$(commands_of updates.md 'Upgrade Debian' 2)"
    is_healthy
    stop_writers '.lost == 0'
    on_all 'grep -q trixie /etc/os-release'
    sed -i 's/^version = 15/version = 17/' cluster.toml
    hacluster upgrade --confirm cold
    is_healthy
    prints 0 17. sql 'show server_version' port=6432
    eventually has_all_rows
    hacluster backup now
}
