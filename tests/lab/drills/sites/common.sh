# shellcheck shell=bash
# Shared by the scenarios in this directory, which run in the lab's network and in the operator's directory.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
umask 022

# write_inventory SUBNET LINE...: starts an inventory without nodes.
write_inventory() {
    cp "$HACLUSTER_LAB_CACHE/known_hosts" .
    cat >cluster.toml <<END
cluster  = { name = "sites" }
backup   = { enabled = false }
network  = { subnet = "$1", ntp_servers = [] }
ssh      = { key = "$HACLUSTER_LAB_CACHE/id_ed25519", known_hosts = "known_hosts" }
END
    printf '%s\n' "${@:2}" >>cluster.toml
}

# add_node NAME ADDRESS SSH_HOST [LINE...]
add_node() {
    printf '\n[[node]]\nname = "%s"\naddress = "%s"\nssh_host = "%s"\n' "${@:1:3}" >>cluster.toml
    printf '%s\n' "${@:4}" >>cluster.toml
}

# sql HOST STATEMENT
sql() { lab sh "$1" 'cd / && timeout 20 runuser -u postgres -- psql -qAt -v ON_ERROR_STOP=1' <<<"$2"; }

# with_role primary|replica: prints the first node that has the role.
with_role() {
    local host
    for host in node1 node2 node3; do
        [[ $(sql "$host" "select case when pg_is_in_recovery() then 'replica' else 'primary' end") == "$1" ]] || continue
        echo "$host"
        return
    done
    return 1
}

write_row() { sql "$(with_role primary)" "create table if not exists events (name text); insert into events values ('$1')"; }
has_row() { prints 0 "$2" sql "$1" 'table events'; }
is_healthy() { prints 0 'all reachable nodes are connected' hacluster status; }

has_no_services() {
    local host
    for host in node1 node2 node3; do lab sh "$host" '! test -e /usr/bin/etcd && ! test -e /usr/sbin/chronyd'; done
}

# waits_for_overlay HOST UNIT: the service has not started, but an ordinary user can log in.
waits_for_overlay() {
    sleep 5
    prints 3 activating lab sh "ops@$1" systemctl is-active hacluster-overlay
    prints 3 inactive lab sh "$1" systemctl is-active "$2"
}

# run_steps SUMMARY STEP...: $STEPS selects other steps, to repeat a part of a drill in a kept lab.
run_steps() {
    # shellcheck disable=SC2068,SC2086 # a list of names
    run_phases ${STEPS:-${@:2}}
    echo "${STEPS:-$1}"
}
