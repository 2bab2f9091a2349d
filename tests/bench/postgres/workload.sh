#!/bin/bash
# The workload of tests/bench/tuning. It runs on the lab host as the user postgres.
set -euo pipefail
shopt -s inherit_errexit
export PATH=/usr/lib/postgresql/17/bin:$PATH PGDATA=/var/lib/postgresql/bench LC_ALL=C.UTF-8

sql() { psql -XAtq -F ' ' -v ON_ERROR_STOP=1 "$@"; }
start() { pg_ctl -s -l "$PGDATA.log" start || { tail "$PGDATA.log" >&2; return 1; }; }

# create SCALE
create() {
    initdb --data-checksums -A peer >/dev/null
    start
    # Free space in each page keeps the updates from growing the table between runs.
    pgbench -qi -s "$1" --fillfactor=90
    sql -c 'create extension pg_prewarm' -c 'create table numbers as select generate_series(1, 4000000) as number' \
        -c 'vacuum analyze numbers'
    pg_ctl -s -t 300 stop
}

# throughput SECONDS OPTION...: prints the transactions per second. The time includes a final checkpoint, so
# that a run also pays for the writes that it postpones.
throughput() {
    local began=$EPOCHREALTIME count
    count=$(pgbench -n -M prepared -c 8 -j 2 -T "$@" | awk '/actually processed/ { print $NF }')
    sql -c checkpoint
    awk "BEGIN { print $count / ($EPOCHREALTIME - $began) }"
}

# milliseconds STATEMENT: prints the mean time of two runs.
milliseconds() {
    local run=(-c begin -c '\timing on' -c "$1" -c '\timing off' -c rollback)
    sql "${run[@]}" "${run[@]}" | awk '/^Time:/ { sum += $2 } END { print sum / 2 }'
}

# measure SECONDS: starts the server with the settings on standard input, and prints the read-write and
# read-only throughput, the times of the sort and the index build, and the temporary bytes.
measure() {
    local reads writes sort index counters
    cat >"$PGDATA/postgresql.auto.conf"
    start
    sql -c "select pg_stat_reset(), pg_prewarm('numbers', 'read')" >/dev/null
    sort=$(milliseconds 'select count(*) from (select number from numbers order by hashint4(number) offset 0) sorted')
    index=$(milliseconds 'create index scattered on numbers (hashint4(number))')
    throughput 4 -S >/dev/null
    reads=$(throughput 8 -S)
    writes=$(throughput "$1")
    counters=$(sql -c "select temp_bytes from pg_stat_database where datname = 'postgres'")
    sql -c 'truncate pgbench_history' -c 'vacuum pgbench_branches, pgbench_tellers'
    pg_ctl -s -t 300 stop
    echo "$writes $reads $sort $index $counters"
}

case $1 in
    create) create "$2" ;;
    measure) measure "$2" ;;
esac
