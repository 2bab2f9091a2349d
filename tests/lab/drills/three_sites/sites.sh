# shellcheck shell=bash
# Injects faults into three sites while a client in each site writes. The arguments select phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
# shellcheck source=urls.sh
. "$here/urls.sh"

# Site N consists of the database node nodeN and this node.
apps=([1]=node4 [2]=node5 [3]=witness)
max_downtime=45

other_sites() { seq 3 | grep -vx "$1"; }
admin_sql() { lab sh "node$1" "runuser -u postgres -- psql -XAt proposals -c \"$2\""; }
# sql SITE PORT_NAME STATEMENT: uses the site's local endpoint.
sql() { lab sh "${apps[$1]}" "timeout 15 psql -XAtq '$(cat "$2.url")' -c \"$3\""; }
primary_site() { sql 1 write 'select right(host(inet_server_addr()), 1)'; }
is_healthy() { prints 0 'sites: healthy' hacluster status; }
predicts() { prints 0 "$2" hacluster explain faults --without "$1"; }
serves() { lab sh "${apps[$1]}" "curl -qsf -m 10 http://\$(hostname -I | grep -o '10\.90\.0\.[0-9]*'):20080/$2"; }

prepare() {
    printf '%s\n' 'registry_username = "lab"' 'registry_password = "secret://registry"' 'migrate = ["bin/migrate"]' >>cluster.toml
    # The drill installs neither PgBouncer nor tuning.
    sed -i -E '/^(tuning|pool|local_database) /d' cluster.toml
    sed -i 's|registry.example.org/proposals|192.168.15.50:5000/web|; s|10.0.0.0/16|192.168.15.0/24|' cluster.toml
    hacluster secrets init
    "$here/../../apps/supply_images.sh"
    lab latency 30 node1,node4 node2,node5 node3,witness
}

install() {
    apply
    eventually is_healthy
    is_converged
    for port in write read; do
        echo "$(hacluster output --show-secrets haproxy.proposals.proposals.${port}_url)&sslrootcert=/etc/hacluster/pki/ca.crt" |
            save_url $port "${apps[@]}"
    done
    for site in 1 2 3; do
        lab sh "${apps[site]}" apt-get -qq install --no-install-recommends postgresql-client-17 python3-psycopg2 >/dev/null
        eventually prints 0 ".10$site" sql "$site" read 'select inet_server_addr()'
    done
    sql 1 write 'create table if not exists acknowledged (id text primary key)'
}

# start_client NODE USER [URL]
start_client() {
    cp "$here/client.py" "$(lab root "$1")/opt/"
    lab sh "$1" "systemd-run -q --collect -u client --uid $2 -p StandardOutput=truncate:/opt/events -p StandardError=journal python3 /opt/client.py $1 ${3:+"'$3'"}"
}

# is_writing SITE: succeeds if the site's client commits a row within two seconds.
is_writing() {
    local events before
    events=$(lab root "${apps[$1]}")/opt/events
    before=$(wc -l <"$events")
    sleep 2
    (($(wc -l <"$events") > before))
}

start_clients() {
    for site in 1 2 3; do
        start_client "node$site" postgres
        start_client "${apps[site]}" root "$(cat write.url)"
    done
    for site in 1 2 3; do eventually is_writing "$site"; done
}

# assess LABEL LIMIT SITE...: checks rows and primaries, and the downtime in the given sites.
assess() {
    local downtime writers=()
    eventually is_healthy
    for site in "${@:3}"; do
        eventually is_writing "$site"
        writers+=("${apps[site]}")
    done
    for node in node{1..3} "${apps[@]}"; do lab sh "$node" 'systemctl stop client 2>/dev/null; cat /opt/events'; done >events
    sql 1 write 'select id from acknowledged' >rows
    downtime=$(python3 "$here/assess.py" events rows "${writers[@]}")
    echo "$1 $downtime s" | tee -a results
    ((downtime <= $2 && downtime <= max_downtime))
}

predicted_downtime() {
    hacluster explain faults --json | jq 'select(.type == "losses" and .component == "postgres").seconds.worst'
}

# Sets `victim` to a site with both the primary and an instance of the application, and `survivors` to the others.
choose_victim() {
    victim=$(primary_site)
    for _ in 1 2; do
        if serves "$victim" health; then break; fi
        hacluster switchover --auto-approve
        eventually is_healthy
        victim=$(eventually primary_site)
    done
    serves "$victim" health
    mapfile -t survivors < <(other_sites "$victim")
}

# Waits for the application in both remaining sites, one of which had no instance.
survivors_take_over() {
    predicts "site=dc$victim" 'tolerated: writes continue'
    for site in "${survivors[@]}"; do
        eventually is_writing "$site"
        eventually serves "$site" write.cgi
    done
}

primary_lost() {
    victim=$(primary_site)
    predicts "node$victim" 'tolerated: writes continue'
    start_clients
    lab kill "node$victim"
    for site in 1 2 3; do eventually is_writing "$site"; done
    lab boot "node$victim"
    assess 'primary lost' "$(predicted_downtime)" 1 2 3
}

site_lost() {
    choose_victim
    start_clients
    lab kill "node$victim" "${apps[victim]}"
    survivors_take_over
    lab boot "node$victim" "${apps[victim]}"
    assess 'site lost' "$(predicted_downtime)" "${survivors[@]}"
}

site_isolated() {
    choose_victim
    start_clients
    lab isolate "node$victim,${apps[victim]}"
    survivors_take_over
    prints 2 'server closed the connection' sql "$victim" write 'select 1'
    eventually prints 0 "10$victim|t" sql "$victim" read 'select inet_server_addr(), pg_is_in_recovery()'
    lab isolate off
    assess 'site isolated' "$(predicted_downtime)" "${survivors[@]}"
}

standbys_lost() {
    local primary standbys
    primary=$(primary_site)
    mapfile -t standbys < <(other_sites "$primary" | sed s/^/node/)
    predicts "${standbys[0]},${standbys[1]}" 'strict mode blocks commits'
    lab kill "${standbys[@]}"
    eventually prints 0 '*' admin_sql "$primary" 'show synchronous_standby_names'
    prints 124 '' sql 1 write 'insert into acknowledged values (random())'
    for site in 1 2 3; do sql "$site" read 'select count(*) from acknowledged'; done
    lab boot "${standbys[@]}"
    eventually sql 1 write 'insert into acknowledged values (random())'
    eventually is_healthy
}

# The fault lasts longer than Patroni's leader lock.
consul_lost() {
    victim=$(primary_site)
    start_clients
    lab sh "${apps[victim]}" systemctl kill -s STOP consul
    sleep 40
    lab sh "${apps[victim]}" systemctl kill -s CONT consul
    assess 'Consul server frozen' 5 1 2 3
    [[ $(primary_site) == "$victim" ]]
}

# The site of the asynchronous standby boots, and gets its overlay addresses a minute late.
late_overlay() {
    local primary drop_in=/etc/systemd/system/hacluster-wireguard.service.d
    primary=$(primary_site)
    victim=$(admin_sql "$primary" "select right(application_name, 1) from pg_stat_replication where sync_state = 'async'")
    mapfile -t survivors < <(other_sites "$victim")
    for node in "node$victim" "${apps[victim]}"; do
        printf '[Service]\nExecStartPre=/bin/sleep 60\n' | lab sh "$node" "mkdir -p $drop_in && cat >$drop_in/late.conf"
    done
    start_clients
    lab kill "node$victim" "${apps[victim]}"
    lab boot "node$victim" "${apps[victim]}"
    eventually sql "$victim" write 'select 1'
    for node in "node$victim" "${apps[victim]}"; do lab sh "$node" "rm -r $drop_in && systemctl daemon-reload"; done
    assess 'late overlay' 5 "${survivors[@]}"
    [[ $(primary_site) == "$primary" ]]
}

(($#)) || set -- prepare install primary_lost site_lost site_isolated standbys_lost consul_lost late_overlay is_converged
run_phases "$@"
[[ ! -e results ]] || echo "longest time without a write: $(paste -sd, results | sed 's/,/, /g')"
