# shellcheck shell=bash disable=SC2016
# Operates a Wagtail site on the cluster that `init` writes. Arguments select the phases.
HERE=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$HERE/../scenario_helpers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'touch stop-load; [[ -z ${TUNNELS:-} ]] || kill "${TUNNELS[@]}"' EXIT
RATE=3

on() { lab enter "$1" sh -ec "cd /; $2"; }
edit() { grep -q -e "$2" "$1" && sed -i "s|$2|$3|" "$1"; }
get() { curl -qsSi -m 20 --noproxy '*' --cacert ca.crt --connect-to ::192.168.15.100: "https://web.example.org/${1:-}"; }
containers() { for node in node1 node2 node3; do on $node "docker ps -qf 'name=app-$1.(blue|green)'" | wc -l; done | xargs; }
has() { grep -qE -e "$2" "$1" || { cat "$1" && echo "missing: $2" && return 1; }; }
fails() { ! "$@" >output.log 2>&1; }
succeeds() { "$@" >output.log 2>&1 || { cat output.log && return 1; }; }
commit() { git -C site add . && git -C site -c user.name=Ann -c user.email=ann@example.org commit -qm "$1"; }
primary() { hacluster --json status | jq -r '.members[]? | select(.role == "leader" and .healthy).host' || :; }

start_load() {
    rm -f stop-load
    /usr/bin/python3 "$HERE/load.py" $RATE >requests.log &
    LOAD=$!
}
stop_load() { touch stop-load && wait "$LOAD"; }

# under_load COMMAND: requires that every request during the command returns 200.
under_load() {
    start_load
    "$1"
    stop_load
    prints 1 '' grep -v ' 200$' requests.log
    echo "$1: 0 of $(grep -c ' 200$' requests.log) requests failed" >&3
}

download() {
    (cd "$HERE/../../../.." && . tests/prepare.sh && install_packages chromium chromium-driver fonts-dejavu-core)
    "$HERE/supply" >supply
    xargs -L 1 lab packages <"$HERE/../year/packages"
}

write_inventory() {
    lab kill nas
    lab memory 6144
    mkdir -p .ssh
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    rm -f cluster.toml secrets.toml
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new --alerts http://192.168.15.1:8080/hook
    cp -r "$(<supply)/site" .
    cp "$HERE/Dockerfile" site/
    cp "$HERE/local.py" site/cms/settings/
    git init -q site
    commit 'Start the site'
    printf '%s\r\n' 'export SECRET_KEY=7h$e#k9-a8s7d6f5g4h3j2k1l0' 'ALLOWED_HOSTS="web.example.org"' 'DATABASE_URL=postgres://a:b@old/c' >.env
    hacluster secrets import .env --app web >variables.toml
    edit cluster.toml '^\[vip\]' '&\nedge = "192.168.15.100"'
    printf '%s\n' '[[postgres.user]]' 'name = "web"' '[[postgres.database]]' 'name = "web"' 'owner = "web"' '[docker]' \
        '[edge]' 'certificate = "self-signed"' 'log_requests = true' >>cluster.toml
    { head -9 "$HERE/app.toml" && cat variables.toml && tail -n +10 "$HERE/app.toml"; } >>cluster.toml
    (($(wc -l <"$HERE/app.toml") <= 20))
}

install() {
    local node
    hacluster apply --auto-approve --no-diff --target docker
    for node in node1 node2 node3; do on $node 'docker import - lab/wagtail:1' <"$(<supply)/wagtail.tar"; done
    succeeds apply
    has output.log 'node. \|.* Applying home.0001_initial.* OK'
    hacluster output ca_certificate >ca.crt
    eventually prints 0 'Welcome to your new Wagtail site' get
    prints 0 '7h$e#k9-a8s7d6f5g4h3j2k1l0' hacluster app exec tasks -- printenv SECRET_KEY
    # Saving a page queues tasks, which the worker runs.
    hacluster app run web -- python3 manage.py shell -c 'HomePage.objects.get().save()' </dev/null
    eventually prints 0 SUCCESSFUL hacluster psql web -Atc 'select status from django_tasks_database_dbtaskresult'
    eventually prints 0 succeeded hacluster app list
    is_converged
}

scaling() {
    edit cluster.toml '^build_on  .*' '&\nreplicas = 5'
    edit cluster.toml '^part_of.*' '&\nreplicas = 1'
    apply
    [[ $(containers web) == '2 2 1' && $(containers tasks) == '1 0 0' ]]
    prints 0 '5 of 5 containers' hacluster status
    sleep 5
    on node1 'echo show stat | python3 -c "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.send(sys.stdin.buffer.read()); print(s.makefile().read())" /run/app-web.proxy/admin.sock' >output.log
    has output.log '^app,(blue|green)-2(,[0-9]*){5},[1-9]'
    edit cluster.toml '^replicas = 5' 'replicas = 2'
    apply
    [[ $(containers web) == '1 1 0' ]]
    is_converged
}

maintenance_page() {
    start_load
    sleep 2
    hacluster app stop web
    [[ $(containers web) == '0 0 0' && $(containers tasks) == '0 0 0' ]]
    get >output.log
    has output.log '^HTTP/2 503'
    has output.log 'Down for maintenance'
    "$@"
    prints 0 'Down for maintenance' get
    hacluster app start web
    get >output.log
    has output.log '^HTTP/2 200'
    sleep 2
    stop_load
    # Requests that overlap the two commands can end in either order.
    prints 1 '' grep -Ev ' (200|503)$' requests.log
    echo "maintenance: $(grep -c ' 503$' requests.log) requests got 503, and no other error" >&3
    [[ $(containers tasks) == '1 0 0' ]]
}

while_stopped() {
    prints 0 'web: stopped by' hacluster status
    prints 0 'tasks is stopped' hacluster app list
    prints 1 'app run web' hacluster app exec web -- true </dev/null
    edit cluster.toml '^ALLOWED_HOSTS = "' '&other.example.org,'
    apply
    is_converged
    hacluster drift-check
    [[ $(containers web) == '0 0 0' && $(containers tasks) == '0 0 0' ]]
}

maintenance() {
    maintenance_page while_stopped
    prints 0 other.example.org hacluster app exec tasks -- printenv ALLOWED_HOSTS </dev/null
    hacluster app stop tasks
    [[ $(containers web) == '1 1 0' && $(containers tasks) == '0 0 0' ]]
    hacluster app start tasks
}

releases() {
    local first
    first=$(git -C site rev-parse --short=7 HEAD)
    echo 'RUN echo "no such $((6 * 7))" && false' >>site/Dockerfile
    fails hacluster app deploy web --auto-approve
    [[ $(grep -c '#[0-9]* [0-9.]* no such 42' output.log) == 1 ]] || { cat output.log && false; }
    git -C site checkout Dockerfile
    edit site/home/templates/home/welcome_page.html 'Welcome to your new' 'Greetings from the'
    commit 'Greet the <i>visitors</i>'
    succeeds hacluster app deploy web --auto-approve
    for step in 'build on node3' 'transfer on node1' 'migrate on node.' 'health on node1' 'health on node2'; do
        has output.log "web: $step took [0-9.]+ s"
    done
    has output.log 'No migrations to apply'
    cat output.log
    prints 0 Greetings get
    prints 0 Greetings hacluster app exec tasks -- cat home/templates/home/welcome_page.html </dev/null
    hacluster app rollback web --auto-approve
    prints 0 'Welcome to your new' get
    prints 0 'Welcome to your new' hacluster app exec tasks -- cat home/templates/home/welcome_page.html </dev/null
    hacluster app releases web >output.log
    has output.log 'replaced +root +[0-9a-f]{7} +Greet the <i>visitors'
    has output.log "current +root +$first +Start the site"
    get 'probe-of-the-log/' >/dev/null
    eventually prints 0 404 hacluster app logs web --requests --grep probe-of-the-log
}

browse() { PYTHONPATH=$HERE/../inspection /usr/bin/python3 -B "$HERE/graphs.py" "$@"; }

# check_graphs NAME: keeps the load steady for longer than the graphs' window, and opens the console.
check_graphs() {
    local idle busy
    idle=$(browse 0 "$1")
    start_load
    sleep 70
    busy=$(browse $RATE "$1")
    stop_load
    echo "console, $1: first panel after $idle s, and $busy s under load" >&3
}
graphs() { check_graphs traefik; }

as_bob() { XDG_STATE_HOME=$PWD/bob-state USER=bob LOGNAME=bob unshare --uts sh -c 'hostname laptop && exec "$@"' sh "$@"; }
logs_in() { ssh -qF none -oBatchMode=yes -oIdentitiesOnly=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -i "$1" "root@192.168.15.10$2" true; }

operators() {
    local own number
    own=$(<.ssh/id_ed25519.pub)
    rm -f bob bob.pub
    ssh-keygen -q -t ed25519 -N '' -C bob -f bob
    grep -q '^\[ssh\]' cluster.toml || echo '[ssh]' >>cluster.toml
    edit cluster.toml '^\[ssh\]' "&\noperator_keys = [\"$own\", \"$(<bob.pub)\"]"
    as_bob hacluster apply --auto-approve
    for number in 1 2 3; do logs_in bob $number; done
    hacluster history >output.log
    has output.log '@laptop +- +apply'
    as_bob hacluster history >output.log
    has output.log '@.* apply \(app deploy web\)'
    has output.log 'app stop web'
    # Nobody has the private key of this list, so the node returns to the previous one.
    ssh-keygen -q -t ed25519 -N '' -f lost
    rm lost
    edit cluster.toml '^operator_keys.*' "operator_keys = [\"$(<lost.pub)\"]"
    fails hacluster apply --auto-approve --on node3
    logs_in .ssh/id_ed25519 3
    edit cluster.toml '^operator_keys.*' "operator_keys = [\"$own\"]"
    apply
    for number in 1 2 3; do prints 255 '' logs_in bob $number; done
    edit cluster.toml '^operator_keys.*' ''
    apply
    is_converged
}

publish() { for node in "${@:2}"; do on "$node" "set -- $1; $(<"$HERE/../patch/publish.sh")"; done; }

# Schedules a window that is open, and runs the printed crontab entry as cron would.
run_window() {
    local entry
    rm -f notifications
    entry=$(hacluster --json patch timer --window "$(date '+%a %H:%M')-$(date -d '1 hour' +%H:%M)" --notify 'cat >>notifications' | jq -r ".entry // empty")
    has notifications 'test message'
    : >notifications
    entry=$(cut -d' ' -f6- <<<"$entry")
    env -i sh -c "${entry% 2>&1 | logger *}"
}

patch_windows() {
    local replica
    prints 1 'is closed' hacluster patch -y --window "$(date -d '2 days' +%a) 03:00-04:00"
    publish patroni node1 node2 node3
    run_window
    [[ ! -s notifications ]]
    hacluster patch --check
    replica=$([[ $(primary) == node2 ]] && echo node1 || echo node2)
    publish keepalived "$replica"
    on "$replica" 'touch /run/fail-install'
    eventually hacluster status
    fails run_window
    has notifications "the run stopped at $replica"
    on "$replica" 'rm /run/fail-install'
    fails run_window
    has notifications "an earlier run stopped at $replica"
    hacluster patch -y
    publish pgbouncer "$(primary)"
    eventually hacluster status
    run_window
    [[ ! -s notifications ]]
    hacluster patch --check
}

through() { PGCONNECT_TIMEOUT=100 PGPASSWORD=$(hacluster secrets get postgres-web) psql -wXAtc "$2" "postgresql://web@127.0.0.1:$1/web?sslmode=require"; }

tunnel() {
    local old url
    eventually hacluster status
    url=$(hacluster branch create laptop --database web)
    hacluster tunnel & TUNNELS=($!)
    hacluster tunnel --replica --port 15433 & TUNNELS+=($!)
    hacluster tunnel --branch laptop --port 15434 & TUNNELS+=($!)
    eventually prints 0 f through 15432 'select pg_is_in_recovery()'
    eventually prints 0 t through 15433 'select pg_is_in_recovery()'
    eventually psql -wXc 'delete from wagtailcore_site' "${url/@*:154??/@127.0.0.1:15434}"
    prints 0 1 through 15432 'select count(*) from wagtailcore_site'
    hacluster branch delete laptop
    [[ $(primary) == node2 ]] || hacluster switchover node2 --auto-approve
    old=$(through 15432 'select inet_server_addr()')
    [[ $old == 192.168.15.102 ]]
    lab kill node2
    [[ $(through 15432 'create table after_failover (); select inet_server_addr()') == *192.168.15.10[13] ]]
    kill "${TUNNELS[@]}"
    unset TUNNELS
}

# node2 is down. It misses a stop, and must not start the site when it returns.
node_down() {
    check_graphs node-down
    prints 0 'cannot read node2' hacluster history
    prints 4 'node2 is unreachable' hacluster app stop web
    lab boot node2
    eventually prints 0 'web: stopped by' hacluster status
    [[ $(containers web) == '0 0 0' ]]
    hacluster app start web
}

haproxy() {
    edit cluster.toml '^version = "v3.*' 'proxy = "haproxy"'
    apply
    eventually prints 0 Wagtail get
    maintenance_page sleep 5
    get 'probe-of-haproxy/' >/dev/null
    eventually prints 0 404 hacluster app logs web --requests --grep probe-of-haproxy
    check_graphs haproxy
}

milliseconds() {
    local start=${EPOCHREALTIME/./}
    hacluster --json "$@" >output.json || { cat output.json && return 1; }
    echo -n "${*:1:2} $(((${EPOCHREALTIME/./} - start) / 1000)), "
    jq -e .type output.json >/dev/null
}

time_commands() {
    local line start=${EPOCHREALTIME/./}
    coproc hacluster --json tunnel --port 0
    TUNNELS=("$COPROC_PID")
    until read -r line <&"${COPROC[0]}" && [[ $line == *\"port\"* ]]; do [[ -n $line ]]; done
    echo -n "ms with $1: tunnel $(((${EPOCHREALTIME/./} - start) / 1000)), "
    kill "${TUNNELS[@]}"
    unset TUNNELS
    milliseconds app list
    milliseconds app releases web
    milliseconds app logs web --requests -n 20
    milliseconds app stop web
    milliseconds app start web
    milliseconds history
    milliseconds secrets import .env --app web
    milliseconds patch timer --notify true
    milliseconds console --graphs=3600
    echo
} >&3

timings() {
    local number
    time_commands '1 application'
    for number in {2..20}; do
        printf '%s\n' '[[app]]' "name = 'small$number'" 'image = "lab/wagtail:1"' "names = ['small$number.example.org']" \
            'replicas = 1' 'command = ["websocketd", "--port=8080", "--staticdir=/usr/share/base-files", "cat"]'
    done >>cluster.toml
    apply
    time_commands '20 applications'
}

scaling_under_load() { under_load scaling; }
releases_under_load() { under_load releases; }
patch_windows_under_load() { under_load patch_windows; }

run_phases "$@"
