# shellcheck shell=bash
# Rehearses next to a real cluster that has the same addresses. The arguments select phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=../scenario_helpers.sh
. "$here/../scenario_helpers.sh"

sql() { hacluster psql -- -XAtqc "$1"; }

# rehearse STATUS ARGUMENT...: checks the exit status and the cleanup, and leaves the output in rehearsal.log.
rehearse() {
    local status=0
    hacluster rehearse "${@:2}" >rehearsal.log 2>&1 || status=$?
    tail -n 40 rehearsal.log >&2
    ((status == $1))
    is_cleaned_up
}

is_cleaned_up() {
    [[ ! -e /run/netns/hacluster-rehearsal && ! -e /var/cache/hacluster-rehearsal/run && -z $(find state -name rehearsal -o -name rehearsal.unfinished) ]]
}

# Prints everything that a rehearsal must leave alone. The real primary keeps adding WAL of its own timeline.
real_state() {
    hacluster history
    sql "select pg_postmaster_start_time(), to_regclass('hacluster_drill'), count(*) from orders"
    for node in node{1..3}; do
        lab sh "$node" 'find /etc /var/lib/hacluster /srv -type f ! -path "/srv/repo/*" ! -path "*/00000001*/*" -printf "%p %s %T@\n" | sort'
    done
}

install() {
    apply
    eventually hacluster backup list
    sql 'create table orders as select generate_series(1, 1000) as id'
    eventually hacluster backup now
    # These rows are only in the WAL archive.
    sql 'insert into orders select generate_series(1001, 1234)'
    eventually lab sh node3 runuser -u postgres -- pgbackrest --stanza=shop check
    cp cluster.toml applied.toml
    real_state >before
}

refusals() {
    prints 1 'has changed since the last apply' hacluster rehearse apply
    prints 1 'has not been raised' hacluster rehearse upgrade
    prints 1 'cannot rehearse fill-disk' hacluster rehearse drill fill-disk
}

bad_setting() {
    { cat applied.toml && echo 'parameters = { huge_pages = "on" }'; } >cluster.toml
    rehearse 2 apply
    grep -q 'could not map anonymous shared memory' rehearsal.log
    cp applied.toml cluster.toml
}

good_setting() {
    { cat applied.toml && echo 'max_connections = 150'; } >cluster.toml
    rehearse 0 apply
    grep -q 'max_connections: 100 -> 150' rehearsal.log
    grep -q '^0 of [1-9][0-9]* acknowledged rows lost' rehearsal.log
    cp applied.toml cluster.toml
}

restored_rows() {
    rehearse 0 shell --with-backup <<<"hacluster psql -- -c 'delete from orders'"
    grep -qx 'DELETE 1234' rehearsal.log
}

wrong_passphrase() {
    cp secrets.toml secrets.right
    sed -i 's/^\(backup-cipher = "\)/\1wrong/' secrets.toml
    rehearse 2 restore
    grep -q 'is not the passphrase' rehearsal.log
    mv secrets.right secrets.toml
}

is_untouched() {
    real_state | diff before -
    is_converged
    hacluster backup verify
}

fault() {
    rehearse 0 drill kill-leader
    grep '^Write downtime' rehearsal.log
}

# Sends Ctrl-C's signal to the process group while the copy is being installed.
interrupted() {
    local status=0
    set -m
    hacluster rehearse upgrade --from old.toml >rehearsal.log 2>&1 &
    set +m
    eventually grep -q 'Install the temporary copy' rehearsal.log
    kill -INT -- -$!
    wait $! || status=$?
    ((status == 130))
    is_cleaned_up
}

killed() {
    set -m
    hacluster rehearse upgrade --from old.toml >killed.log 2>&1 &
    set +m
    eventually grep -q 'Install the temporary copy' killed.log
    kill -KILL -- -$!
    wait $! || true
    [[ $(hacluster status 2>&1 || true) == *'interrupted rehearsal'* ]]
    hacluster rehearse clean
    is_cleaned_up
}

upgrade() {
    unshare --mount bash "$here/unprivileged.sh" --json rehearse upgrade --from old.toml | tee rehearsal.json >&2
    is_cleaned_up
    jq -ser '.[] | select(.type == "rehearsal_impact" and .acknowledged > 0 and .lost == 0)
        | "no writes for \(.downtime_seconds | round) s, and 0 of \(.acknowledged) rows lost"' rehearsal.json
}

run_phases "$@"
