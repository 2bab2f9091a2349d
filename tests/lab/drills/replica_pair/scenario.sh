# shellcheck shell=bash
# Runs PostgreSQL with read pools and Redis on two nodes, and the third Sentinel on a witness.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"

export HACLUSTER_FILE=pair/cluster.toml PGPASSFILE=pgpass PGSSLROOTCERT=pair.crt PGCONNECT_TIMEOUT=5
WITNESS=node3
# The bound of `explain faults`, and the time that one round of polling can add.
DOWNTIME_LIMIT=$((10 + 4))

address_of() { echo "192.168.15.10${1#node}"; }
other_node() { echo "node$((3 - ${1#node}))"; }
is_healthy() { eventually prints 0 'sentinel: 3 of 3 members healthy' hacluster status; }
has_logged() { prints 0 "$4" lab enter "$1" journalctl -q -o cat -u "$2" --since "@$3"; }

# sql OUTPUT STATEMENT: runs the statement through the URL that the output has for the user shop.
sql() { psql -wXAtq "$(<"shop.$1")" -c "$2"; }
server_of() { sql "$1" "select 'node' || right(host(inet_server_addr()), 1)"; }
reads_from_replica() { [[ $(server_of read_url) == "$1" && $(sql read_url 'select pg_is_in_recovery()') == t ]]; }
reuses_connection() {
    local pid
    pid=$(sql read_url 'select pg_backend_pid()') && [[ $(sql read_url 'select pg_backend_pid()') == "$pid" ]]
}
as_reports() { psql -wXAtq "host=$(address_of node1) port=6432 user=reports dbname=$1 sslmode=verify-full" -c 'select 42'; }

# redis NODE PORT COMMAND...
redis() {
    DRILL_CLIENT=1 REDISCLI_AUTH=$(<redis_password) timeout $((2 * ${HACLUSTER_LAB_SLOWER:-1})) \
        redis-cli --tls --cacert pair.crt -h "$(address_of "$1")" -p "$2" "${@:3}"
}
redis_primary() { redis $WITNESS 26379 sentinel get-master-addr-by-name pair | sed -n 's/^192.168.15.10/node/p' | grep .; }
set_key() {
    local primary
    primary=$(redis_primary) && [[ $(redis "$primary" 6379 set "$1" "$2") == OK ]]
}
has_key() { [[ $(redis "$1" 6379 get "$2") == "$3" ]]; }
is_replicated() { eventually has_key node1 "$@" && eventually has_key node2 "$@"; }
save_redis_password() { (umask 077 && hacluster output redis.password >redis_password); }

can_fail_over() {
    local node
    for node in node1 node2 $WITNESS; do
        eventually prints 0 'OK 3 usable' redis "$node" 26379 sentinel ckquorum pair
        eventually prints 0 $'master-link-status\nok' redis "$node" 26379 sentinel replicas pair
    done
}

install_cluster() {
    local name
    lab kill nas
    mkdir -p pair
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    apply
    is_healthy
    is_converged
    prints 1 '' lab enter $WITNESS test -e /usr/bin/redis-server
    prints 0 "$(address_of $WITNESS):26379" hacluster output sentinel.endpoints
    hacluster output ca_certificate >pair.crt
    save_redis_password
    for name in url read_url; do hacluster output "pgbouncer.shop.shop.$name" >"shop.$name"; done
    (umask 077 && for name in shop reports; do echo "*:*:*:$name:$(hacluster output "postgres.$name.password")"; done >pgpass)
} >&2

pooled_reads() {
    local primary
    primary=$(server_of url)
    eventually reads_from_replica "$(other_node "$primary")"
    eventually reuses_connection
    prints 1 'read-only transaction' sql read_url 'create table drill ()'
    prints 0 42 as_reports postgres
    prints 2 'login rejected' as_reports shop_read
    hacluster switchover "$(other_node "$primary")" --auto-approve
    eventually prints 0 "$(other_node "$primary")" server_of url
    eventually reads_from_replica "$primary"
    is_healthy
} >&2

primary_killed() {
    local primary started=$EPOCHSECONDS killed downtime
    can_fail_over
    primary=$(redis_primary)
    set_key before "$started"
    is_replicated before "$started"
    lab kill "$primary" >&2
    killed=$SECONDS
    eventually set_key after "$started"
    downtime=$((SECONDS - killed))
    echo "Redis writes resumed after $downtime s"
    ((downtime <= DOWNTIME_LIMIT * ${HACLUSTER_LAB_SLOWER:-1}))
    has_logged $WITNESS redis-sentinel "$started" +vote-for-leader
    has_key "$(other_node "$primary")" before "$started"
    lab boot "$primary" >&2
    eventually has_logged "$primary" redis-server "$started" "starting as a replica of $(address_of "$(other_node "$primary")")"
    is_replicated after "$started"
    is_healthy
}

# The replica misses a write, and returns before the primary.
outdated_replica() {
    local primary replica started=$EPOCHSECONDS
    primary=$(redis_primary) replica=$(other_node "$primary")
    lab enter "$replica" systemctl stop redis-server
    set_key missed "$started"
    lab enter "$primary" systemctl stop redis-server
    lab enter "$replica" systemctl start --no-block redis-server
    eventually has_logged "$replica" redis-server "$started" "$(address_of "$primary") may have newer data"
    prints 1 'Connection refused' redis "$replica" 6379 ping
    lab enter "$primary" systemctl start redis-server
    is_replicated missed "$started"
    is_healthy
} >&2

new_passwords() {
    local started=$EPOCHSECONDS
    can_fail_over
    set_key kept "$started"
    hacluster secrets rotate redis redis-admin
    apply
    prints 0 WRONGPASS eval "redis $WITNESS 26379 ping || :"
    save_redis_password
    can_fail_over
    eventually set_key rotated "$started"
    is_replicated rotated "$started"
    is_replicated kept "$started"
    is_healthy
    is_converged
} >&2

run_phases install_cluster pooled_reads primary_killed outdated_replica new_passwords
