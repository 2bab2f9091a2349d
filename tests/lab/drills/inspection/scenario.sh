# shellcheck shell=bash disable=SC2016
# Plants faults and problems in one cluster, and compares the reports with a client's own record.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/inspection/incidents.sh
source "$here/incidents.sh"

export HACLUSTER_FILE=shop/cluster.toml
export TARGET='host=192.168.15.200 dbname=shop user=shop sslmode=require connect_timeout=2 passfile=pgpass'
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'touch stop; jobs -p | xargs -r kill 2>/dev/null || :' EXIT

sql() { psql -wXAtq -v ON_ERROR_STOP=1 "$TARGET" "$@"; }
as_superuser() { lab sh "$1" 'cd / && runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 shop' <<<"$2"; }
is_healthy() { eventually prints 0 '' hacluster status; }
# records TYPE COMMAND...: prints a command's records of one type as an array.
records() { { hacluster --json "${@:2}" || :; } | jq -s --arg type "$1" 'map(select(.type == $type))'; }
primary() { records status status | jq -er '.[0].members[] | select(.role == "leader").host'; }
successor() { case $(primary) in node1) echo node2 ;; node2) echo node3 ;; *) echo node1 ;; esac }
sample() { lab sh "$1" systemctl start hacluster-sample; }
# expect FILTER: requires that the JSON on standard input satisfies a filter.
expect() { tee last.json | jq -e "$1" >/dev/null || { echo "expected $1 in $(<last.json)" >&2 && return 1; }; }

install() {
    mkdir -p shop
    { cat "$here/cluster.toml" && echo '[ssh]' && grep -E '^(user|key|known_hosts) ' cluster.toml; } >"$HACLUSTER_FILE"
    apply
    (umask 077 && echo "*:*:*:shop:$(hacluster output postgres.shop.password)" >pgpass)
    sql -c 'create table orders (id bigint primary key); create table payments (id int)'
    lab enter node3 sh -s <"$here/../data_stores/images.sh"
    printf '%s\n' '[[app]]' 'name = "mailer"' 'image = "keeper:1"' 'worker = true' 'stop_timeout = 1' \
        'ephemeral_volumes = ["/data"]' >>"$HACLUSTER_FILE"
    apply
    is_converged
}

quiet_day() {
    prints 0 'No incidents' hacluster why
    prints 0 'ran hacluster apply' hacluster why --since 7d --events
    prints 0 '0 findings' hacluster insights
    prints 0 'too little history' hacluster forecast
    [[ -z $(hacluster forecast --quiet --within 14d 2>&1) ]]
    prints 2 'security updates for PostgreSQL 17 end' hacluster forecast --within 3650d
}

forecasts() {
    local round started expected predicted
    sql -c 'create table tickets (id serial primary key); create table visits (id bigserial primary key);
        create table clicks (visit smallint references visits)' -c "select setval('visits_id_seq', 32000)"
    lab sh node1 'mkdir /srv/uploads && mount -t tmpfs -o size=80m uploads /srv/uploads'
    lab sh node1 'for _ in $(seq 90); do head -c 1M /dev/zero >>/srv/uploads/file || break; sleep 1; done; date +%s' >full &
    for round in {1..8}; do
        sql -c "select setval('tickets_id_seq', $round * 100000000)"
        sample node1
        sleep 2
    done
    hacluster forecast || :
    records prediction forecast >forecast.json
    started=$EPOCHSECONDS
    wait $!
    expected=$(($(<full) - started))
    predicted=$(jq -e ".[] | select(.summary | startswith(\"/srv/uploads\")).time - $started | round" forecast.json)
    echo "disk full in $expected s (forecast $predicted s)" >&3
    ((predicted * 10 >= expected * 8 && predicted * 10 <= expected * 12))
    expect 'map(select(.kind == "sequence")) | length == 2 and .[0].time == null and .[1].time > 0' <forecast.json
    eval "$(jq -r '.[] | select(.kind == "sequence").remedy | split("`")[1]' forecast.json)"
    lab sh node1 umount /srv/uploads
    records prediction forecast | expect 'all(.kind != "sequence") and any(.kind == "ca") and any(.kind == "certificate")'
}

has_planted_findings() {
    records finding insights | expect 'map(.kind + " " + (.subject | sub("[0-9]+"; "N"))) | sort == [
        "bloat public.carts", "blocked_session session N", "duplicate_index public.duplicate", "invalid_index public.invalid",
        "long_transaction session N", "unindexed_foreign_key public.invoices (customer)",
        "unused_index public.\"<i>unused\"", "vacuum public.sessions"]'
}

insights() {
    local node statement
    sql -f "$here/problems.sql"
    sql -c "begin; lock payments; select pg_sleep(300), 'hunter2'" &
    eventually as_superuser "$(successor)" 'select from coupons; select from invoices where number = 5'
    sql -c 'select from payments' &
    for node in node1 node2 node3; do
        sample $node
        as_superuser $node 'select pg_sleep(1)'
        sample $node
        as_superuser $node 'select pg_sleep(1)'
    done
    eventually has_planted_findings
    cp last.json findings.json
    prints 1 '' grep hunter2 findings.json
    hacluster insights --since 1h --top 20 || :
    records query insights | expect 'any(.query == "select pg_sleep($1)" and .calls == 6 and (.nodes | length) == 3)'
    node=$(primary)
    while read -r statement; do as_superuser "$node" "$statement"; done < <(jq -r '.[].sql | ltrimstr("-- only after a week of statistics: ")' findings.json)
    records finding insights | expect 'length == 0'
}

console() {
    local node
    is_healthy
    node=$(primary)
    sql -c 'create index if not exists "<i>unused" on invoices ("<i>note")'
    prints 2 incidents hacluster why --html incident.html
    hacluster console >console.url &
    eventually test -s console.url
    /usr/bin/python3 -B "$here/browser.py" "$(<console.url)" $! "$node" lab kill "$node"
    prints 1 '' grep -Ff <(hacluster output postgres.shop.password) state.json
    prints 4 'unused indexes are not listed' hacluster insights
    prints 4 "cannot read $node" hacluster forecast
    lab reset "$node"
    lab packages docker.io docker-cli docker-compose
    sed -i '/^\[\[app\]\]/,$d' "$HACLUSTER_FILE"
    apply
    is_healthy
    prints 2 "the WAL of $node was replaced before it was counted" hacluster why
}

without_recorder() {
    sed -i '/^\[recorder\]/d' "$HACLUSTER_FILE"
    apply
    is_converged
    start_incident
    hacluster switchover --auto-approve
    stop_client
    eventually has_incident '.cause == "switchover" and .downtime_seconds == null and .promotions[0].lost_commits.transactions == 0'
}

run_phases install quiet_day forecasts insights switchover hand_back power_loss frozen_primary partition quorum_loss \
    oom_kill full_disk bad_release lost_commits reinit restore synchronous console recycled_wal without_recorder
