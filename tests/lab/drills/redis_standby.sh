# shellcheck shell=bash
# Runs in the lab's network, in a directory whose cluster.toml has only node1 and node2. Arguments select
# the steps to run.
set -Eeuo pipefail
trap 'echo "line $LINENO of ${FUNCNAME[*]:-main} failed: $BASH_COMMAND" >&2' ERR

redis() { timeout 10 redis-cli --tls --cacert ca.crt -h "192.168.15.10${1#node}" "${@:2}" 2>&1; }

log_in() {
    hacluster output ca_certificate >ca.crt
    REDISCLI_AUTH=$(hacluster secrets get redis)
    export DRILL_CLIENT=1 REDISCLI_AUTH
}

apply() { hacluster apply --auto-approve --no-diff; }

# prints TEXT COMMAND...: succeeds if the command's output contains the text.
prints() {
    local output
    output=$("${@:2}" 2>&1 || :)
    [[ $output == *"$1"* ]] || { echo "no '$1' in: $output" >&2 && return 1; }
}

eventually() {
    local deadline=$((SECONDS + 90))
    until "$@" 2>/dev/null; do
        ((SECONDS < deadline)) || { "$@"; return; }
        sleep 1
    done
}

# write NODE: increments a counter, and checks that the node had every earlier increment.
write() {
    echo >>writes
    [[ $(redis "$1" incr counter) == "$(wc -l <writes)" ]]
}

has_all_writes() { [[ $(redis "$1" get counter) == "$(wc -l <writes)" ]]; }
is_read_only() { prints READONLY redis "$1" set probe 1; }

# expect_roles PRIMARY STANDBY
expect_roles() {
    eventually prints "$2 (replicating)" hacluster status
    eventually lab enter "$2" redis-standby check
    write "$1"
    eventually has_all_writes "$2"
    is_read_only "$2"
}

# The data is on the second node, which must therefore stay the primary.
add_standby() {
    printf '[firewall]\n[redis]\nhosts = ["node2"]\npersistence = "always"\n' >>cluster.toml
    apply
    log_in
    write node2
    sed -i 's/^hosts = .*/hosts = ["node1", "node2"]\nstandby = true/' cluster.toml
    apply
    expect_roles node2 node1
    hacluster plan --detailed-exitcode
    hacluster drift-check
}

switch_over_under_load() {
    { timeout 120 redis-cli --tls --cacert ca.crt -h 192.168.15.102 -r 5000 -i 0.02 incr load || :; } >acknowledged 2>&1 &
    eventually prints 1 redis node2 exists load
    hacluster redis promote node1
    wait
    [[ $(redis node1 get load) == "$(grep -x '[0-9]\+' acknowledged | tail -n 1)" ]]
    expect_roles node1 node2
    prints already hacluster redis promote node1
}

fail_over() {
    lab kill node1
    prints 'hacluster redis promote node2' hacluster status
    prints 'nothing was changed' hacluster redis promote node2
    hacluster redis promote node2 --confirm cold
    write node2
    echo 'maxmemory = "128mb"' >>cluster.toml
    apply || (($? == 4))
    prints 134217728 redis node2 config get maxmemory
    write node2
    # The old primary returns first, and cannot learn of the promotion.
    lab kill node2
    lab boot node1
    eventually is_read_only node1
    lab boot node2
    expect_roles node2 node1
    hacluster secrets rotate redis
    apply
    log_in
    expect_roles node2 node1
    hacluster plan --detailed-exitcode
}

# The old primary keeps running and accepts a write, which must stay on its disk.
heal_partition() {
    lab link node2 down
    hacluster redis promote node1 --confirm cold
    write node1
    lab enter node2 sh -c '{ sed -n "s/^requirepass /auth /p" /etc/redis/redis.conf; echo set stray-key 1; } |
        redis-cli --tls --cacert /etc/hacluster/pki/ca.crt'
    lab link node2 up
    expect_roles node1 node2
    lab enter node2 sh -c 'grep -rq stray-key /var/lib/redis/appendonlydir.before-*'
}

cut_all_power() {
    lab kill node1 node2
    lab boot node1
    eventually is_read_only node1
    lab boot node2
    expect_roles node1 node2
}

reinstall_primary() {
    lab reset node1
    apply
    has_all_writes node2
    prints --accept-data-loss hacluster redis promote node1 --confirm cold
    hacluster redis promote node2 --confirm cold
    expect_roles node2 node1
}

remove_standby() {
    sed -i 's/^hosts = .*/hosts = ["node2"]/; /^standby/d' cluster.toml
    apply
    write node2
    lab enter node2 sh -c 'systemctl restart redis-server && ! test -e /var/lib/redis/standby.state'
    write node2
    hacluster plan --detailed-exitcode
}

# node1 still has its outdated copy, which must not replace the data of node2.
add_standby_with_old_data() {
    sed -i 's/^hosts = .*/hosts = ["node1", "node2"]\nstandby = true/' cluster.toml
    prints 'replication would replace the data of one node' apply
    write node2
    lab enter node1 sh -c 'systemctl stop redis-server && mv /var/lib/redis/appendonlydir /var/lib/redis/old'
    apply
    expect_roles node2 node1
}

create_empty_pair() {
    lab reset node1 node2
    rm writes
    apply
    write node1
    expect_roles node1 node2
}

(($#)) || set -- add_standby switch_over_under_load fail_over heal_partition cut_all_power reinstall_primary \
    remove_standby add_standby_with_old_data create_empty_pair
[[ $1 == add_standby ]] || log_in
for step; do
    echo "== $step"
    "$step"
done
echo "no write lost in $# scenarios"
