# Compares the first apply of the whole database stack with a manual install. The manual install
# runs in parallel, waits for health where necessary, and uses the packages and files of the hosts
# that hacluster provisioned.
# shellcheck shell=bash disable=SC2154 # variables are shared between the sourced files

ROUNDS_STACK=${HACLUSTER_BENCH_ROUNDS:-5}
STACK_HOSTS=(node1 node2 node3 nas)
declare -A STACK_ADDRESS=([node1]=192.168.15.101 [node2]=192.168.15.102 [node3]=192.168.15.103 [nas]=192.168.15.50)
declare -A STACK_MEMBERS=([node1]=node1:2481 [node2]=node2:2481 [node3]=node3:2481 [nas]="nas-a:2481 nas-b:2491")
STACK_CLUSTER=node1=https://192.168.15.101:2480,node2=https://192.168.15.102:2480,node3=https://192.168.15.103:2480
STACK_CLUSTER+=,nas-a=https://192.168.15.50:2480,nas-b=https://192.168.15.50:2490
STACK_VIP=192.168.15.200

part_stack() {
    local round
    STACK=$OUT/stack
    mkdir -p "$STACK"/{members,first,others}
    # Match the manual install: only the database stack, with no firewall and no sshd hardening.
    sed -e '/^\[\(dns\|redis\|timescaledb\)\]/,/^$/d' -e "s|~/.cache/hacluster-lab|$LAB_CACHE|" -e '/^hardened/d' -e 's/^\[firewall\]/&\nenabled = false/' \
        "$ROOT/inventories/lab.toml" >"$STACK/cluster.toml"
    end_lab
    lab up "${STACK_HOSTS[@]}" >>"$OUT/log/lab"
    for ((round = 1; round <= ROUNDS_STACK; round++)); do
        measure stack hac "$STACK" apply --auto-approve
        ((round > 1)) || write_stack_by_hand
        lab reset >>"$OUT/log/lab"
        measure stack-by-hand stack_by_hand
        ((round > 1)) || hac "$STACK" plan --detailed-exitcode >"$OUT/log/stack-plan" ||
            stop "the manual install gives a different result: see $OUT/log/stack-plan"
        ((round == ROUNDS_STACK)) || lab reset >>"$OUT/log/lab"
    done
}

secret_of() { sed -n "s/^\"$1\" = \"\(.*\)\"$/\1/p" "$STACK/secrets.toml"; }

# resources_of HOST KINDS: prints the names of a host's resources whose kind matches the regular expression KINDS.
resources_of() {
    lab sh "$1" cat /var/lib/hacluster/ledger.json | jq -r '.resources | keys[]' | sed -En "s/^$1\/($2)://p" | tr '\n' ' '
}

write_stack_by_hand() {
    local host address packages paths
    for host in "${STACK_HOSTS[@]}"; do
        address=${STACK_ADDRESS[$host]}
        packages=$(resources_of "$host" package)
        paths="/etc/hacluster /etc/patroni $(resources_of "$host" 'file|block')"
        {
            printf 'members="%s" cluster=%s packages="%s"\n' "${STACK_MEMBERS[$host]}" "$STACK_CLUSTER" "$packages"
            say "files() { base64 -d <<'END' | tar -xp -C /"
            lab sh "$host" "tar -c --hard-dereference $paths" 2>>"$OUT/log/lab" | base64
            printf 'END\n}\n'
            cat "$BENCH/stack/members.sh"
        } >"$STACK/members/$address"
        cp "$BENCH/stack/others.sh" "$STACK/others/$address"
    done
    {
        printf 'root_password=%s patroni_password=%s prefix=/hac/cold/\n' "$(secret_of etcd.root)" "$(secret_of etcd.patroni)"
        cat "$BENCH/stack/first.sh"
    } >"$STACK/first/${STACK_ADDRESS[node1]}"
}

stack_by_hand() {
    on_all "$STACK/members"
    on_all "$STACK/first"
    on_all "$STACK/others"
    # shellcheck disable=SC2034 # the loop variable is unused
    for try in {1..300}; do
        ! inside curl -skf -m 1 -o /dev/null "https://$STACK_VIP:8008/primary" || return 0
        sleep 0.1
    done
    return 1
}
