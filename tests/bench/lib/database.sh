# Compares the read-only commands on a database cluster with an SSH login to each of its nodes.
# shellcheck shell=bash disable=SC2154 # variables are shared between the sourced files

part_database() {
    local work=$OUT/database host command
    mkdir -p "$work/true"
    sed -e '/^\[truenas\]/,$d' -e '/^hardened/d' -e "s|~/.cache/hacluster-lab|$LAB_CACHE|" \
        "$ROOT/inventories/lab.toml" | cat - "$BENCH/work/database.toml" >"$work/cluster.toml"
    for host in node1 node2 node3; do say true >"$work/true/${STACK_ADDRESS[$host]}"; done
    end_lab
    lab up node1 node2 node3 >>"$OUT/log/lab"
    measure database-apply hac "$work" apply --auto-approve
    for command in plan status drift-check; do contestant "database-$command" hac "$work" $command; done
    contestant database-true on_all "$work/true"
    warm database-{plan,status,drift-check,true}
    rounds "${HACLUSTER_BENCH_ROUNDS:-15}" database-{plan,status,drift-check,true}
    for command in plan status drift-check; do
        for host in node1 node2; do
            say "- \`$command\` on $host: $("$BENCH/programs" $host "$ROOT/tests/lab/lab" run "$BINARY" -f "$work/cluster.toml" $command)"
        done
    done >"$OUT/programs"
}
