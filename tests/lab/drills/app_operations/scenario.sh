# shellcheck shell=bash disable=SC2016
# Operates two applications and a Compose project on the cluster that `init` writes. Arguments select the phases.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
# shellcheck source=tests/lab/drills/app_operations/drivers.sh
source "$HERE/drivers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'touch stop-load' EXIT

on() { lab enter "$1" sh -ec "cd /; $2"; }
edit() { grep -q -e "$2" "new/$1" && sed -i "s|$2|$3|" "new/$1"; }
get() { curl -qfsS -m 20 --noproxy '*' --cacert ca.crt --connect-to ::192.168.15.100: "https://$1.example.org/"; }
serves() { prints 0 "$2" get "$1"; }
variable() { on node2 "hacluster-app exec web printenv $1"; }
log_in() { DRILL_CLIENT=1 PGPASSWORD=$3 psql -wXAtc 'select current_user' "host=192.168.15.200 port=$1 dbname=${4:-web} user=$2"; }
has() { tr -s ' \n' ' ' <"$1" | grep -F -e "$2" >/dev/null || { cat "$1" && echo "missing: $2" && return 1; }; }
lacks() { ! grep -E -e "$2" "$1"; }
fails() { ! "$@" >output.log 2>&1; }
plan() { hacluster plan --verbose >plan.log 2>&1; }

# under_load COMMAND: requires that no request to either application fails during the command.
under_load() {
    local app loads=() deadline=$((SECONDS + 1200))
    rm -f stop-load requests.log
    for app in web ledger; do
        while [[ ! -e stop-load ]] && ((SECONDS < deadline)); do
            echo "$(date +%T) $app $(get $app 2>&1 >/dev/null && echo ok)"
            sleep 0.3
        done >>requests.log &
        loads+=($!)
    done
    "$1"
    touch stop-load && wait "${loads[@]}"
    prints 1 '' grep -v ' ok$' requests.log
    echo "$1: 0 of $(grep -c ' ok$' requests.log) requests failed" >&3
}

download() {
    "$HERE/../real_apps/supply" >supply
    download_drivers
}

install() {
    local node app
    lab kill nas && lab memory 4096
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
    edit cluster.toml '^\[vip\]' '&\nedge = "192.168.15.100"'
    cat "$HERE/tables.toml" >>new/cluster.toml
    cp -r "$HERE/board" new/
    for app in web ledger; do
        cp -r "$HERE/source" new/$app
        printf '%s\n' 'greeting = "hello ${secret://motto}"' 'database = "${hacluster.DATABASE_DIRECT_URL}"' >new/$app.toml
    done
    printf 'from the secrets file' | hacluster secrets set motto
    hacluster apply --auto-approve --no-diff --target docker
    for node in node1 node2 node3; do on $node 'docker import - lab/base:1' <"$(<supply)/base.tar"; done
}

# The first migration of one application fails, and everything else is installed.
first_apply() {
    echo 'no SQL' >new/ledger/migrations/2.sql
    fails apply
    has output.log 'migrate ledger failed'
    hacluster output ca_certificate >ca.crt
    eventually serves web 'one hello from the secrets file'
    hacluster data list compose-board
    rm new/ledger/migrations/2.sql
    apply
    eventually serves ledger one
    is_converged
}

rotation() {
    local old new port
    old=$(hacluster secrets get postgres-web)
    hacluster secrets rotate postgres-web
    new=$(hacluster secrets get postgres-web)
    cp new/ledger/server.py good.py
    printf '%s\n' 'raise SystemExit("Error: Cannot find module left-pad" + "\n    at load (loader.js:1)\ndetail" * 30)' >new/ledger/server.py
    echo 'create table tags ();' >new/web/migrations/2.sql
    plan
    has plan.log 'web gets its new password as web_rotation'
    has plan.log '(because the source in app[1].build changed)'
    lacks plan.log 'first backup|take over|mark as standby|cannot open database'
    fails apply
    has output.log 'Cannot find module left-pad'
    has output.log 'Pending: the rotation of postgres-web'
    lacks output.log 'release web: skipped'
    prints 0 //web_rotation: variable DATABASE_URL
    log_in 5432 web "$old"
    prints 2 'pg_hba.conf rejects' log_in 5432 web_rotation "$new" ledger
    plan
    lacks plan.log 'drift|release web'
    # The broken application is no part of the other's release.
    hacluster app deploy web --auto-approve
    cp good.py new/ledger/server.py
    apply
    prints 0 //web: variable DATABASE_URL
    for port in 5432 6432; do
        log_in $port web "$new"
        prints 2 'authentication failed' log_in $port web "$old"
        prints 2 'authentication failed' log_in $port web_rotation "$old"
    done
    DRILL_CLIENT=1 PGPASSWORD=$new prints 0 '<web>' psql -h 192.168.15.200 -U web -XAtc "select '<' || tableowner || '>' from pg_tables where tablename = 'tags'"
    is_converged
}

rollback() {
    echo 'alter table tags add name text;' >new/web/migrations/3.sql
    edit web/server.py '"one"' '"two"'
    hacluster app deploy web --auto-approve
    serves web two
    hacluster app rollback web --auto-approve
    serves web one
    prints 0 'web is held at' hacluster app list
    prints 0 'web is held at' hacluster plan --detailed-exitcode
    hacluster app deploy web --auto-approve
    serves web two
    lacks new/cluster.toml '^(migrated_)?image'
}

configuration() {
    edit web.toml hello 'howdy $x {{ y }}'
    plan
    lacks plan.log 'release ledger|from the secrets file'
    apply
    serves web 'two howdy $x {{ y }} from the secrets file'
    prints 0 howdy on node2 'hacluster-app run web -i head -n 1 /etc/site.toml' </dev/null
    prints 2 'Permission denied' on node1 'runuser -u nobody ls /run/hacluster-apps/web/files'
}

compose_move() {
    on node1 'docker exec board-site-1 sh -c "echo pinned >/pages/index.html"'
    serves board pinned
    edit cluster.toml '^host    = "node1"' 'host    = "node2"'
    edit cluster.toml '^standby = "node2"' 'standby = "node1"'
    prints 0 HAC-W447 hacluster validate
    edit cluster.toml '"node1"\] # board' '"node2"] # board'
    apply >output.log 2>&1 || { cat output.log && false; }
    has output.log 'the project board is down until'
    eventually serves board pinned
    is_converged
}

stopped_service() {
    on node2 'docker stop board-clock-1'
    fails hacluster status
    has output.log 'the service clock has stopped'
    apply
    prints 0 tick hacluster exec --on node2 -- docker compose -p board logs
    on node2 'docker top board-clock-1'
}

milliseconds() {
    local start=${EPOCHREALTIME/./}
    echo "# $RANDOM" >>new/web/server.py
    "$@" >>benchmark.log 2>&1 || return
    echo $(((${EPOCHREALTIME/./} - start) / 1000))
}

# Builds on the same node, loads the image on both others at once, migrates, and swaps one container at a time.
release_by_script() {
    local node run='docker run --env-file /root/env -v /etc/hacluster/apps/ca.crt:/etc/hacluster/ca.crt -v /root/site.toml:/etc/site.toml'
    tar -C new/web -c . | lab sh node3 docker build --quiet --tag lab/script - || return
    lab sh node3 docker save lab/script | lab sh node1 docker load &
    lab sh node3 docker save lab/script | lab sh node2 docker load && wait $! || return
    lab sh node1 "$run --rm lab/script python3 /app/migrate.py" || return
    for node in node1 node2; do
        lab sh $node "$run --detach --rm --name script$1 -p 127.0.0.1:900$1:8080 lab/script &&
            timeout 30 sh -c 'until curl -fs 127.0.0.1:900$1/health; do sleep 0.25; done' &&
            { [ $1 = 0 ] || docker stop script$(($1 - 1)); }" || return
    done
}

# Prints the times of three alternating rounds. Timings are no test, but the other application must stay untouched.
benchmark() {
    local node round own script times=''
    for node in node1 node2; do
        on $node 'hacluster-app exec web env >/root/env; hacluster-app exec web cat /etc/site.toml >/root/site.toml'
    done
    release_by_script 0 >benchmark.log
    for round in 1 2 3; do
        own=$(milliseconds hacluster app deploy web --auto-approve)
        script=$(milliseconds release_by_script $round)
        times+=" $own/$script"
    done
    lacks benchmark.log 'command:.*(ledger|board)'
    for node in node1 node2; do on $node 'docker stop script3; rm /root/env /root/site.toml'; done
    echo "ms for a release, by hacluster/by a script:$times" >&3
}

removal() {
    local node password
    password=$(hacluster secrets get postgres-ledger)
    hacluster secrets rotate postgres-ledger
    plan
    has plan.log 'ledger cannot open database connections'
    sed -i -z 's/\[\[app\]\]\nname     = "ledger".*//' new/cluster.toml
    hacluster apply --auto-approve --allow-destroy >output.log 2>&1 || { cat output.log && false; }
    has output.log 'ledger stops, and is removed'
    for node in node1 node3; do
        [[ -z $(on $node 'docker image ls --quiet localhost/hacluster/ledger') ]]
        [[ -z $(on $node 'grep -rlsF -D skip -f - /etc /var/lib/hacluster* /run/hacluster* || :' <<<"$password") ]]
    done
    prints 0 'app-ledger (removed)' hacluster data list
    prints 0 UTC hacluster data list app-ledger
    serves web two
}

numeric_owners() {
    mkdir -p new/playbooks
    printf '%s\n' '[playbook]' 'name = "owned"' 'title = "owned"' 'on = "docker"' \
        '[[step]]' 'name = "directory"' 'directory = { path = "/srv/owned", owner = "33", group = "4242" }' \
        '[[step]]' 'name = "file"' 'file = { path = "/srv/owned/a", owner = "4242", group = "33" }' >new/playbooks/owned.toml
    apply
    prints 0 4242:33 on node1 'stat -c %u:%g /srv/owned/a'
    is_converged
    hacluster drift-check
}

rotation_under_load() { under_load rotation; }
rollback_under_load() { under_load rollback; }
configuration_under_load() { under_load configuration; }
compose_move_under_load() { under_load compose_move; }

run_phases "$@"
