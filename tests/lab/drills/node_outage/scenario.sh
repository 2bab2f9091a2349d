# shellcheck shell=bash
# Takes nodes out of a cluster with Sentinel. The checkout `current` is up to date, and `outdated` is not.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=current/cluster.toml USER=eve
NODES=(node1 node2 node3)

outdated() { hacluster --file outdated/cluster.toml "$@"; }
commit() { git -C current add -A && git -C current -c user.name=eve -c user.email=eve@example.org commit -qm "$1"; }
is_healthy() { eventually prints 0 '' hacluster status; }
redis_primary() { hacluster status | awk '/^Redis primary/ { print $3 }'; }
is_not_redis_primary() { [[ $(redis_primary) =~ ^(node[123]|nas)$ && ${BASH_REMATCH[0]} != "$1" ]]; }

# start_job NODE UNIT: starts a one-shot unit that runs until `finish_job`.
start_job() {
    lab sh "$1" "touch /run/job && systemd-run -q --no-block --collect --service-type=oneshot --unit $2 \
        timeout 600 sh -c 'while test -e /run/job; do sleep 0.2; done'"
}
finish_job() { lab sh "$1" rm /run/job; }

install() {
    git init -q -b main current
    {
        sed '/^\[ssh\]/,/^known_hosts/d' "$here"/../patch/{cluster,replicated}.toml
        echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml
    } >"$HACLUSTER_FILE"
    hacluster secrets init
    commit 'Describe the cluster'
    apply
    git clone -q current outdated
    cp -p current/secrets.* outdated
}

add_node() {
    hacluster node add nas 192.168.15.50 --role=-etcd
    commit 'Add a node'
    apply
    is_healthy
}

unlisted_member() {
    local command
    for command in 'patch --reboot --auto-approve' 'node drain node2' 'failover --confirm cold' \
        'drill kill-leader --confirm cold' 'apply --auto-approve' 'destroy --confirm cold'; do
        # shellcheck disable=SC2086 # the command has several words
        prints 1 'nas is a running member of patroni, but outdated/cluster.toml does not list' outdated $command
    done
    prints 0 'eve applied commit' outdated restart node2
    prints 0 'nas is a running member' outdated restart node2
    is_healthy
    is_converged
}

# Pinning the installed version changes nothing on the nodes except their ledgers.
pinned_version() {
    printf '[packages.versions]\npatroni = "%s"\n' "$(lab sh node1 dpkg-query -W patroni | cut -f2)" >>"$HACLUSTER_FILE"
    commit 'Pin Patroni'
    prints 0 'Recording the changed version pins on the nodes: patroni' apply
    [[ $(apply) != *Recording* ]]
    lab sh node1 "set -- patroni; $(<"$here/../patch/publish.sh")"
    prints 0 'kept back: patroni' outdated patch --check --on node1
}

drain() {
    local node unit
    node=$(redis_primary)
    for unit in hacluster-data-backup@web hacluster-data-test@web pgbackrest-backup@full; do
        start_job nas "$unit"
        prints 1 "$unit.service is running on nas" hacluster node drain "$node" --timeout 2s
        finish_job nas
        eventually prints 1 '' lab sh nas "systemctl list-units --no-legend '$unit*' | grep ."
    done
    [[ $(redis_primary) == "$node" ]]
    prints 0 "run \`hacluster node undrain $node\`" hacluster node drain "$node"
    is_not_redis_primary "$node"
    hacluster node undrain "$node"
    is_healthy
    is_converged
}

# A member that the inventory lacks may be running behind a partition, so a failover must name it.
unlisted_dead_member() {
    local node
    lab kill nas
    for node in "${NODES[@]}"; do lab sh "$node" systemctl stop "etcd-patroni@$node"; done
    prints 1 '--powered-off nas' outdated failover --confirm cold
    prints 1 'pass --confirm cold' outdated failover --powered-off nas
    for node in "${NODES[@]}"; do lab sh "$node" systemctl start --no-block "etcd-patroni@$node"; done
    lab boot nas
    is_healthy
}

# Replaces the node of both primaries with the fourth node, in one edit.
remove() {
    local node
    node=$(redis_primary)
    prints 0 'now the primary' hacluster switchover "$node" || prints 1 "$node is the primary" hacluster switchover "$node"
    is_healthy
    perl -0pi -e "s/\[\[node\]\]\nname += \"$node\"\naddress.*\n//; s/roles += .*\n//; s/\"$node\"/\"nas\"/" "$HACLUSTER_FILE"
    start_job "$node" hacluster-data-backup@web
    prints 1 "is running on $node" hacluster node remove "$node" --auto-approve --timeout 2s
    finish_job "$node"
    hacluster node remove "$node" --auto-approve >removal.log
    grep "^$node: moving the Redis primary" removal.log
    grep "^$node: patroni switchover" removal.log
    prints 1 '' lab sh "$node" "pgrep 'redis|etcd|patroni|postgres|keepalived'"
    is_healthy
    is_not_redis_primary "$node"
    is_converged
}

run_phases "$@"
