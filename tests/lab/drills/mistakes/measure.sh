# shellcheck shell=bash disable=SC2016
# Times a branch and an undo on two members under load. The accounts have a fill factor of 10, which reaches the size sooner.

ROWS_PER_GB=490000

install_pair() {
    init 192.168.15.10{1,2}
    lab kill node3
    printf '\n[[postgres.user]]\nname = "shop"\n\n[[postgres.database]]\nname = "shop"\nowner = "shop"\n' >>new/cluster.toml
    apply
    sql 'set role shop' 'create table accounts (id int primary key, balance int, filler char(120)) with (fillfactor = 10)' \
        'create table history (id int, delta int)'
}

# Prints the milliseconds of a command.
timed() {
    local start=${EPOCHREALTIME/./}
    "$@" >>measure.log 2>&1 || { tail -n 20 measure.log >&2 && return 1; }
    echo $(((${EPOCHREALTIME/./} - start) / 1000))
}

branch_and_write() { through "$(hacluster branch create timed --database shop)" 'insert into history values (0, 0)'; }

find_and_undo() {
    local xid
    xid=$(hacluster undo --list --table accounts --since "$1" | awk '/100000 deleted/ { print $1; exit }')
    hacluster undo "$xid" --auto-approve
}

# start_load ROWS: runs 100 transactions a second on the primary's node, which leave the first 100,000 accounts alone.
start_load() {
    LOADED=$(primary)
    printf '\\set id random(100001, %s)\nbegin;\nupdate accounts set balance = balance + 1 where id = :id;\ninsert into history values (:id, 1);\nend;\n' "$1" |
        lab enter "$LOADED" sh -c 'cat >/tmp/load.sql; rm -f /tmp/latency*'
    on "$LOADED" 'systemd-run -q --collect --unit load --uid postgres pgbench -n -c 4 -R 100 -T 3000 -f /tmp/load.sql -l --log-prefix /tmp/latency shop'
}

# Prints the longest transaction between two times, in milliseconds. pgbench buffers its log, so that must be older.
longest() { on "$LOADED" 'cat /tmp/latency*' | awk -v from="$1" -v to="$2" '$5 >= from && $5 <= to && $3 > max { max = $3 } END { print int(max / 1000) }'; }

# timed_round LABEL
timed_round() {
    local start end branch undo since
    sleep 10
    start=$EPOCHSECONDS
    branch=$(timed branch_and_write)
    end=$EPOCHSECONDS
    hacluster branch delete timed
    [[ $1 == *backup ]] || eventually has_base_copy
    since=$(date -u -d '1 minute ago' +%FT%TZ)
    sql 'delete from accounts where id <= 100000'
    undo=$(timed find_and_undo "$since")
    is 100000 "$(sql 'select count(*) from accounts where id <= 100000')"
    echo "$1: branch $branch ms (longest write $(longest "$start" $((end + 1))) ms, before $(longest $((start - 10)) $((start - 1))) ms), undo $undo ms" >&3
}

# measure GIGABYTES
measure() {
    local rows=$(($1 * ROWS_PER_GB)) replica size round
    sql "insert into accounts select n, 0, '' from generate_series((select count(*) + 1 from accounts), $rows) n" 'vacuum analyze'
    hacluster backup now --full
    size=$(sql "select round(pg_database_size('shop') / 1e9, 1) || ' GB'")
    start_load $rows
    timed_round "$size from the backup"
    replica=$([[ $LOADED == node1 ]] && echo node2 || echo node1)
    printf '\n[branches]\nhosts = ["%s"]\nsize = "%sGB"\n' "$replica" $((2 * $1 + 3)) >>new/cluster.toml
    apply
    HACLUSTER_LAB_SLOWER=5 eventually has_base_copy
    for round in 1 2 3; do timed_round "$size, round $round"; done
    on "$LOADED" 'systemctl stop load'
    is t "$(sql 'select (select sum(balance) from accounts) = sum(delta) from history')"
    sed -i '/^\[branches\]/,$d' new/cluster.toml
    apply
}

measure_small() { measure 1; }
measure_large() { measure 10; }
