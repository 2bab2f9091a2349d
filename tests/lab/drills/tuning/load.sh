#!/bin/bash
# Fills Redis and the pods' share of memory, and then loads both PostgreSQL servers at once. Prints the
# node's peak of memory that the kernel cannot reclaim. Reads the password of Redis from standard input.
set -euo pipefail
cd /
read -r REDISCLI_AUTH
export DRILL_CLIENT=1 REDISCLI_AUTH
as_postgres() { runuser -u postgres -- "$@"; }

fill_redis() {
    seq 400 | sed 's/.*/setrange key& 1000000 x/' | redis-cli >/dev/null
    redis-cli info stats | grep '^evicted_keys:[1-9]'
}

# The pod holds a buffer of the given size in MiB, because nothing reads the pipe.
start_pod() {
    kubectl run ballast --image=docker.io/library/busybox:1.36 --restart=Never --command -- \
        sh -c "busybox dd if=/dev/zero bs=${1}M count=1 | sleep 1800"
    kubectl wait --for=condition=Ready --timeout=180s pod/ballast
}

# load_server PORT SCALE CLIENTS
load_server() {
    local jobs=() job
    export PGPORT=$1
    as_postgres pgbench -qi -s "$2"
    as_postgres pgbench -n -c "$3" -R 100 -T 45 & jobs+=($!)
    as_postgres pgbench -n -c "$3" -R 500 -T 45 -S & jobs+=($!)
    as_postgres psql -Xc 'select aid from pgbench_accounts order by hashint4(aid) offset 1e9' & jobs+=($!)
    as_postgres psql -Xc 'create index concurrently on pgbench_accounts (hashint4(aid))'
    for job in "${jobs[@]}"; do wait "$job"; done
}

used_mib() {
    local counters='anon|shmem' file=/sys/fs/cgroup/memory.stat
    # The names differ in cgroup v1.
    [[ -e $file ]] || counters='total_rss|total_shmem' file=/sys/fs/cgroup/memory/memory.stat
    awk -v counters="^($counters)\$" '$1 ~ counters { sum += $2 } END { print int(sum / 1048576) }' "$file"
}

withheld=$(grep -oP 'system-reserved=memory=\K\d+' /etc/rancher/k3s/config.yaml)
for_pods=$((4096 - withheld))
fill_redis >&2
start_pod "$for_pods" >&2
load_server 5432 30 40 >&2 & cluster=$!
load_server 5433 10 10 >&2 & timescaledb=$!
peak=0
while kill -0 "$cluster" 2>/dev/null; do
    used=$(used_mib)
    peak=$((used > peak ? used : peak))
    sleep 1
done
wait "$cluster"
wait "$timescaledb"
in_pods=$(ps -eo rss=,args= | awk '$2 == "busybox" && $3 == "dd" { sum += $1 } END { print int(sum / 1024) }')
((in_pods >= for_pods)) || { echo "pods hold only $in_pods of $for_pods MiB" && kubectl logs ballast && exit 1; } >&2
echo "peak $peak MiB, with $in_pods MiB in pods"
