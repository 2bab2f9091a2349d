# shellcheck shell=bash disable=SC2016
# Operates a site, a worker and a job on the cluster that `init` writes. Arguments select the phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/lab/drills/scenario_helpers.sh
source "$here/../scenario_helpers.sh"
[[ $1 == download ]] || export HOME=$PWD HACLUSTER_FILE=new/cluster.toml
# The results go to descriptor 3.
exec 3>&1 >&2
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

on() { lab enter "$1" sh -ec "cd /; $2"; }
sql() { PGPASSWORD=$(hacluster output postgres.app.password) psql -wXAtq -h 192.168.15.200 -U app -c "$1"; }
get() { curl -qfsS -m 20 --noproxy '*' --cacert ca.crt --connect-to ::192.168.15.100: https://web.example.org/ "$@"; }

download() {
    "$here/../real_apps/supply" >supply
    xargs -L 1 lab packages <"$here/../year/packages"
}

install() {
    local node
    lab kill nas && lab memory 4096
    mkdir -p .ssh new
    cp -p "$HACLUSTER_LAB_CACHE"/id_ed25519{,.pub} .ssh
    hacluster init 192.168.15.10{1,2,3} --name cold --accept-new
    sed -i 's/^\[vip\]/&\nedge = "192.168.15.100"/' "$HACLUSTER_FILE"
    cat "$here/tables.toml" >>"$HACLUSTER_FILE"
    cp -r "$here/../app_operations/board" new/
    cp -r "$here/../app_operations/source" new/web
    cp "$here/bill.py" new/web/
    echo 'create table bills (at timestamptz);' >new/web/migrations/2.sql
    printf '%s\n' 'greeting = "hello"' 'database = "${hacluster.DATABASE_URL}"' >new/web.toml
    hacluster apply --auto-approve --no-diff --target docker
    for node in node1 node2 node3; do on $node 'docker import - lab/base:1' <"$(<supply)/base.tar"; done
    apply
    hacluster output ca_certificate >ca.crt
    eventually get
    is_converged
}

# The other nodes cannot see that the first one has the worker.
job_runs_once() {
    on node1 'systemctl stop app-worker.proxy'
    sql 'truncate bills'
    sleep 45
    on node1 'systemctl start app-worker.proxy'
    [[ $(sql 'select count(*) > 1 and count(*) = count(distinct floor(extract(epoch from at) / 20)) from bills') == t ]]
}

# mailed SUBJECT TEXT: requires a mail within three minutes of FAULT_TIME.
mailed() {
    local delay filter='first(inputs | select((.subject | contains($subject)) and (.text | contains($text))).time - $began | floor)'
    until delay=$(jq -en --arg subject "$1" --arg text "$2" --argjson began "$FAULT_TIME" "$filter" mail.log); do
        ((EPOCHSECONDS - FAULT_TIME < 180)) || { echo "no mail '$1' with '$2' in: $(<mail.log)" && return 1; }
        sleep 2
    done
    echo "$1: $delay s" >&3
}

alerts() {
    : >mail.log
    /usr/bin/python3 "$here/../monitoring/receivers.py" &
    FAULT_TIME=$EPOCHSECONDS
    sql 'alter table bills rename to former_bills'
    on node1 'docker kill board-clock-1'
    on node2 'docker kill $(docker ps -qf name=app-web)'
    on node3 'for _ in 1 2 3; do until docker kill $(docker ps -qf "name=app-worker.(blue|green)"); do sleep 1; done; sleep 4; done 2>/dev/null'
    mailed 'ContainerRestarted on node2' 'hacluster app logs web --on node2'
    mailed 'AppJobFailed on node1' 'repeat the job with'
    mailed 'ComposeServiceDown on node1' board
    mailed 'ContainerRestarting on node3' app-worker
    on node3 'systemctl stop app-worker@*'
    prints 2 'hacluster logs app-worker --on node3' hacluster status
    on node3 'hacluster-app start worker'
    sql 'alter table former_bills rename to bills'
    on node1 'systemctl start app-worker.job-bill; grep -E "^hacluster_(container_memory|app_job_due)" /run/hacluster-metrics/containers.prom'
    apply
}

# from_container NODE ADDRESS PORT: connects from a container that is not part of an application.
from_container() { on "$1" "docker run --rm lab/base:1 python3 -c 'import socket; socket.create_connection((\"$2\", $3), 3)'"; }

# Only the edge reaches an application with a login, even if the firewall leaves other ports open.
login() {
    local port own
    port=$(hacluster output app.web.upstreams | grep -o '[0-9]*$')
    from_container node1 192.168.15.102 "$port"
    printf lovelace-1815-12-10 | hacluster secrets set ada
    cp "$HACLUSTER_FILE" open.toml
    sed -i 's|^health .*|&\nbasic_auth.ada = "secret://ada"|; s/^\[firewall\]/&\ndrop_other_ports = false/' "$HACLUSTER_FILE"
    apply
    prints 22 401 get
    get --user "ada:$(hacluster secrets get ada)"
    prints 28 '' curl -qs -m 3 --noproxy '*' "http://192.168.15.101:$port/"
    own=$(on node1 'docker inspect -f "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}" $(docker ps -qf name=app-web)')
    prints 1 Error from_container node1 192.168.15.101 "$port"
    prints 1 Error from_container node1 192.168.15.102 "$port"
    prints 1 Error from_container node1 "$own" 8080
    on node1 "curl -fsS --noproxy '*' http://$own:8080/health"
    prints 7 '' curl -qs -m 3 --noproxy '*' http://192.168.15.101:9999/
    is_converged
    cp open.toml "$HACLUSTER_FILE"
    apply
}

# power_off NODE: returns once the site works without the node, and starts a load on it.
power_off() {
    local builder=node1
    [[ $1 != node1 ]] || builder=node2
    sed -i "s/^build_on = .*/build_on = \"$builder\"/" "$HACLUSTER_FILE"
    lab kill "$1"
    # Each command would otherwise wait for the ARP timeout.
    ip route add unreachable "192.168.15.10${1#node}"
    sleep 25
    eventually get
    for _ in $(seq 20000); do
        echo "$(date +%T) $(get 2>&1 >/dev/null && echo ok)"
        sleep 0.3
    done >requests.log &
    LOAD=$!
}

# release_without NODE: the node misses a release with a migration.
release_without() {
    sed -i "s/^VERSION = .*/VERSION = \"without $1\"/" new/web/server.py
    echo "create table without_$1 ();" >"new/web/migrations/$1.sql"
    prints 4 'Apply' hacluster app deploy web --auto-approve
    prints 0 "without $1" get
}

# power_on NODE: the node must not serve the old version, and one apply brings it up to date.
power_on() {
    ip route del unreachable "192.168.15.10${1#node}"
    lab boot "$1"
    eventually prints 2 "web is outdated on this node" hacluster status
    prints 0 '<>' on "$1" 'echo "<$(docker ps -qf name=app-web)>"'
    apply
    is_converged
    # `status` reports the attempts that failed without the backup host, until they are repeated.
    hacluster data backup
    hacluster data test
    eventually hacluster status
    kill "$LOAD"
    prints 1 '' grep -v ' ok$' requests.log
    echo "without $1: 0 of $(wc -l <requests.log) requests failed" >&3
}

missed_release() {
    power_off node3
    release_without node3
    power_on node3
}

matrix() {
    power_off "$1"
    /usr/bin/python3 -B "$here/matrix.py" "$1" commands >&3
    release_without "$1"
    /usr/bin/python3 -B "$here/matrix.py" "$1" playbooks >&3
    power_on "$1"
}

without_node1() { matrix node1; }
without_node2() { matrix node2; }
without_node3() { matrix node3; }

run_phases "$@"
