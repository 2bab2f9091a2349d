# shellcheck shell=bash disable=SC2016
# Changes the cluster that `init` writes while transactions are open. Arguments select the phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
export PGHOST=192.168.15.200 PGUSER=app PGDATABASE=app PGCONNECT_TIMEOUT=3 PYTHONDONTWRITEBYTECODE=1
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

sql() { psql -wXAtq -v ON_ERROR_STOP=1 "${@/#/--command=}"; }
log_in() { PGPASSWORD=$(hacluster output postgres.app.password) && export PGPASSWORD; }
primary() { hacluster --json status | jq -er 'select(.type == "status").patroni_leader.name'; }

# Needs Java 25 and Maven 3.10.
download() {
    mvn --quiet --file "$here/flyway/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$PWD/flyway"
    javac --release 25 -cp 'flyway/*' -d flyway "$here/flyway/Migrate.java"
    "$("$here/../../../python")" -m venv django
    django/bin/pip install --quiet Django==6.1.4 'psycopg[binary]==3.3.11'
}

# Enabling backups restarts PostgreSQL. The first replica would be the successor, but it has the repository.
install() {
    lab kill nas
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
    sed -i 's/^host = "node3"/enabled = false/' "$HACLUSTER_FILE"
    apply
    sed -i 's/^enabled = false/host = "node2"/' "$HACLUSTER_FILE"
    apply
    [[ $(primary) == node3 ]]
}

# A migration that alters two tables is open while `apply` grants privileges on both.
grants() {
    log_in
    sql 'create table first ()' 'create table second ()' 'create table dropped ()'
    printf '%s\n' '[[postgres.user]]' 'name = "analyst"' '[[postgres.grant]]' 'user = "analyst"' 'database = "app"' \
        'schema = "public"' 'on = "tables"' 'privileges = ["SELECT"]' >>"$HACLUSTER_FILE"
    sql begin 'alter table second add a int' 'select pg_sleep(25)' 'alter table first add a int' 'drop table dropped' commit &
    local migration=$!
    apply >apply.log 2>&1 || { cat apply.log && false; }
    wait $migration
    tr -s ' \n' ' ' <apply.log | grep -o 'a lock is held by process [0-9]* of app in app.*pg_sleep'
    is_converged
}

# behind_reader SECONDS COMMAND...: runs a guarded migration beside a long reader, and requires that no query waits a second.
behind_reader() {
    local reader queries status=0
    sql begin 'table shop_order' "select pg_sleep($1)" commit >/dev/null &
    reader=$!
    pgbench -n -T $(($1 + 8)) -R 20 -l --log-prefix=latency -f <(echo 'insert into shop_order default values') >/dev/null &
    queries=$!
    sleep 1
    /usr/bin/python3 -I "$here/../../../../node/hacluster_node/app/guard_migration.py" login.json 200 "${@:2}" </dev/null >migration.log 2>&1 || status=$?
    wait $reader $queries
    LONGEST=$(sort -nk3 latency.* | tail -n 1 | awk '{ print int($3 / 1000) }')
    rm latency.*
    ((LONGEST < 1000)) || { echo "a query waited for $LONGEST ms" && return 2; }
    grep 'waited for shop_order because of process [0-9]*, user app.*pg_sleep' migration.log || { cat migration.log && return 2; }
    return $status
}

migrations() {
    local django=(django/bin/django-admin migrate --pythonpath "$here/django" --settings settings shop)
    log_in
    jq -n --arg ca "$(hacluster output ca_certificate)" '{url: "postgresql://?sslmode=verify-full", $ca}' >login.json
    "${django[@]}" 0001
    behind_reader 60 "${django[@]}" 0002
    echo "longest query behind a reader of 60 s: $LONGEST ms with Django" >&3
    behind_reader 60 java -cp 'flyway:flyway/*' Migrate "$here/flyway"
    echo "$LONGEST ms with Flyway" >&3
    sql 'select note, amount from shop_order limit 0'
    prints 1 'outside a transaction block' behind_reader 6 "${django[@]}" 0003
    [[ $(sql "select count(*) from shop_order where note = 'once'") == 1 ]]
}

unlogged_tables() {
    local before refusal='would empty the unlogged tables app.public.sessions;'
    log_in
    before=$(primary)
    sql 'create unlogged table sessions as select generate_series(1, 1000)' 'create unlogged table empty ()'
    prints 0 'moves: app.public.sessions.' hacluster explain data
    prints 1 "$refusal" hacluster switchover --auto-approve
    prints 1 "$refusal" hacluster node drain "$before"
    prints 1 "$refusal" hacluster patch --reboot --auto-approve
    sed -i 's/^\[postgres\]/&\nmax_connections = 300/' "$HACLUSTER_FILE"
    prints 1 'discard_unlogged_tables' apply
    [[ $(primary) == "$before" && $(sql 'select count(*) from sessions') == 1000 ]]
    sed -i 's/^\[postgres\]/&\ndiscard_unlogged_tables = true/' "$HACLUSTER_FILE"
    apply
    [[ $(primary) != "$before" ]]
}

# The lab's hosts keep their names.
rename() {
    local old began
    log_in
    sed -i -E 's/^(name|host)( *= ")node/\1\2db/' "$HACLUSTER_FILE"
    prints 0 'Patroni restarts' hacluster plan
    apply
    is_converged
    eventually hacluster status
    old=$(primary)
    began=$SECONDS
    lab kill "${old/db/node}"
    eventually sql 'insert into first default values'
    echo "writes returned $((SECONDS - began)) s after the renamed primary lost power" >&3
    ((SECONDS - began < 15))
}

run_phases "$@"
