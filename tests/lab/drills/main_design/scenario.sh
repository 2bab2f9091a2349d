#!/bin/bash
# Installs inventories/cold-storage.toml, and injects the faults of its design. node4 plays the Internet.
# Runs in a directory that mod.rs has prepared, and adds its measurements to the file `results`.
HERE=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=../scenario_helpers.sh
. "$HERE/../scenario_helpers.sh"
INTERNET_HOST=node4 INTERNET=192.168.15.104 DATABASE=192.168.15.200 IMAGE=registry.example.org/app
# shellcheck source=../kubernetes_platform/internet.sh
. "$HERE/../kubernetes_platform/internet.sh"
PACKAGES=(docker.io docker-cli docker-compose)
# The design's time from the return of power to a working URL.
URL_SECONDS=135
trap 'jobs -p | xargs -r kill 2>/dev/null || :' EXIT

download() {
    download_programs
    lab up node4
    lab packages "${PACKAGES[@]}"
    lab packages pebble
}

# The example stays as it is. This file adds the lab's login, servers and versions.
write_inventory() {
    cp "$HERE/../../../../inventories/cold-storage.toml" .
    cat >cluster.toml <<END
cluster    = { extends = "cold-storage.toml", name = "cold-storage" }
ssh        = { key = "$HACLUSTER_LAB_CACHE/id_ed25519", known_hosts = "$PWD/known_hosts", host_keys = "accept-new" }
network    = { ntp_servers = [] }
k3s        = { pin_images = false }
ingress    = { version = "v3.7.1", dns_resolvers = ["$INTERNET"] }
cloudflare = { version = "2026.10.2" }

[s3]
endpoint       = "192.168.15.1:8333"
ca_certificate = """
$(<bucket/bucket-ca.crt)
"""
END
    rm -f secrets.toml
    hacluster secrets init
    printf lab-dns-token | hacluster secrets set cloudflare-api
    printf lab-access-key | hacluster secrets set s3-access-key
    printf lab-secret-key | hacluster secrets set s3-secret-key
}

bundle_application() {
    install "$HERE/../../apps/app.sh" "$(lab root node4)/opt"
    lab sh node4 sh -s <"$HERE/build_app.sh" >/dev/null
    pack_image "$(archive_of $IMAGE:1.0)" $IMAGE:1.0 "$(lab root node4)/srv/app" env VERSION=1.0 serve
    IMAGE_VOLUME=/uploads pack_image "$(archive_of $IMAGE:1.1)" $IMAGE:1.1 "$(lab root node4)/srv/app" env VERSION=1.1 serve
}

# Gives new machines the lab's Internet and the runtime of the K3s stand-in, and turns the NAS into TrueNAS.
prepare_machines() {
    local node jobs=()
    lab memory 6144
    for node in "${NODES[@]}"; do
        lab sh "$node" "cat >/usr/local/share/ca-certificates/internet.crt && update-ca-certificates &&
            rm -f /etc/resolv.conf && echo nameserver $INTERNET >/etc/resolv.conf && systemctl mask containerd.service &&
            apt-get -qq install -y --no-install-recommends containerd runc containernetworking-plugins iptables" <internet.crt >/dev/null &
        jobs+=($!)
    done
    "$HERE/../../truenas/emulate" >/dev/null
    for node in "${jobs[@]}"; do wait "$node"; done
}

sql() {
    PGPASSWORD=${password:=$(hacluster output postgres.app.password)} PGSSLROOTCERT=ca.crt timeout 5 \
        psql -XAtq "postgresql://app@$DATABASE/app?sslmode=verify-full&connect_timeout=2" -c "$1"
}

# A request of each kind, whose row is remembered.
write() { sql "insert into events (kind) values ('direct') returning 'row ' || id" >>acknowledged; }
write_in_lan() { page /write.cgi >>acknowledged; }
write_through_tunnel() { page_through_tunnel /write.cgi >>acknowledged; }

has_all_rows() {
    sql "select 'row ' || id from events" | sort >rows
    [[ -s acknowledged && -z $(sort acknowledged | comm -23 - rows) && -z $(sort acknowledged | uniq -d) ]]
}

# steady_since START LIMIT COMMAND...: prints the seconds from START to the first of ten successes in a row.
steady_since() {
    local first successes=0
    while ((successes < 10)); do
        if "${@:3}" >/dev/null 2>&1; then
            ((successes++)) || first=$((SECONDS - $1))
        else
            successes=0
            ((SECONDS - $1 < $2)) || { echo "no steady '${*:3}' within $2 s" >&2 && return 1; }
        fi
        sleep 1
    done
    echo "$first"
}

# measure TITLE START LIMIT COMMAND...: records for each command, at the same time, when it works again.
measure() {
    local command job jobs=() times=()
    for command in "${@:4}"; do
        steady_since "$2" "$3" "$command" >"$command.seconds" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job"; done
    for command in "${@:4}"; do times+=("${command//_/ } $(<"$command.seconds") s,"); done
    command=${times[*]}
    record "$1: ${command%,}"
    has_all_rows
}

primary() {
    local node
    for node in "${NODES[@]}"; do
        if lab enter "$node" ip -o address 2>/dev/null | grep -q " $DATABASE/"; then echo "$node" && return; fi
    done
    echo nas
}

# A machine boots with the lab's default memory.
boot() { lab boot "$@" && lab memory 6144; }

is_healthy() { patiently hacluster status >/dev/null; }

install_cluster() {
    local start=$SECONDS
    apply >apply.log
    record "applied in $((SECONDS - start)) s"
    hacluster output ca_certificate >ca.crt
    eventually sql 'create table events (id serial, kind text, version text)'
    eventually write_in_lan
    eventually write_through_tunnel
    eventually prints 0 'visit ' page /count.cgi
    prints 0 'forwarded host: none.' page_through_tunnel /headers.cgi -H 'X-Forwarded-Host: forged.example'
    # The application reaches the database through the pool.
    # shellcheck disable=SC2016 # the container's shell expands the variable
    prints 0 ':6432/' hacluster exec --app app -- sh -c 'echo "${DATABASE_URL#*@}"'
    is_converged
    is_healthy
    prints 0 'restore test' hacluster status
}

unmapped_volume() {
    cp cluster.toml cluster.saved
    sed -n '/^\[\[app/,/^$/ {s/:1[.]0/:1.1/; p}' cold-storage.toml >>cluster.toml
    prints 1 'keeps data in its VOLUME /uploads' hacluster apply --auto-approve --no-diff --target app
    prints 0 '1.0 app-' page /
    mv cluster.saved cluster.toml
    hacluster apply --auto-approve --no-diff --target app >apply.log
}

resolves_in_lan() { [[ $(lab enter node3 getent -s dns ahostsv4 $NAME) == $VIP* ]]; }

internet_down() {
    local start
    lab link node4 down
    lab enter node3 sh -c 'cp /etc/resolv.conf /run && echo nameserver 192.168.15.102 >/etc/resolv.conf'
    resolves_in_lan
    lab enter node3 cp /run/resolv.conf /etc
    for _ in {1..45}; do write_in_lan && sleep 1; done
    prints 28 'timed out' page_through_tunnel / || prints 7 'connect' page_through_tunnel /
    lab link node4 up
    start=$SECONDS
    measure 'Internet back' $start 60 write_through_tunnel
}

one_node_dies() {
    local lost start
    lost=$(primary)
    lab kill "$lost"
    start=$SECONDS
    measure "$lost, the primary, dies" $start $URL_SECONDS write write_in_lan write_through_tunnel
    boot "$lost"
    is_healthy
}

# Without its quorum, Kubernetes may or may not have the URL's pods on the remaining node.
nodes_die_one_after_another() {
    local first second third start
    first=$(primary)
    [[ $first != nas ]] || first=node1
    read -r second third < <(printf '%s\n' "${NODES[@]}" | grep -vx "$first" | xargs)
    lab kill "$first" "$second"
    start=$SECONDS
    measure 'two nodes die' $start 60 write
    sleep $((start + 125 - SECONDS))
    record "URL with one node: $(write_in_lan 2>/dev/null && echo up || echo down)"
    lab kill "$third"
    start=$SECONDS
    measure 'the third dies' $start 60 write
    boot "${NODES[@]}"
    start=$SECONDS
    measure 'the nodes return' $start 300 write_in_lan
    is_healthy
}

network() { lab sh node2 true; }
postgresql() { pg_isready -t 2 -h 192.168.15.101 && pg_isready -t 2 -h 192.168.15.102 && pg_isready -t 2 -h 192.168.15.103; }
leader() { lab enter node2 curl -qsk -m 2 https://127.0.0.1:8008/cluster | grep '"role": "leader"'; }
kubernetes() { lab enter node2 kubectl --request-timeout=2s get --raw /readyz; }

power_cut() {
    local start
    lab kill "${NODES[@]}" nas
    start=$SECONDS
    boot "${NODES[@]}" nas &
    measure 'power cut' $start $URL_SECONDS network postgresql leader write kubernetes write_in_lan write_through_tunnel
    wait $!
    is_healthy
    is_converged
}

# The steps of "Disaster recovery" in the manual, on four new machines.
all_machines_die() {
    local start command
    kube create configmap proof
    hacluster data backup kubernetes
    hacluster backup now
    hacluster exec --on nas -- systemctl start pgbackrest-offsite.service
    lab reset "${NODES[@]}" nas
    lab packages "${PACKAGES[@]}"
    prepare_machines
    start=$SECONDS
    sed -i '/^host    = "nas"/d; s/^offsite = .*/repository = "s3"/' cold-storage.toml
    rm known_hosts
    prints 1 'hacluster restore latest' apply
    hacluster restore latest --confirm cold-storage
    hacluster restore latest --component timescaledb --confirm cold-storage
    command=$(hacluster data restore kubernetes --confirm cold-storage | grep -m 1 -o 'hacluster k3s-snapshot restore [^`]*')
    $command --confirm cold-storage >apply.log
    apply >apply.log
    measure 'restored on new machines' $start 1800 write_in_lan write_through_tunnel
    kube get configmap proof
    is_healthy
    is_converged
}

(($#)) || set -- write_inventory start_internet supply_cert_manager bundle_application prepare_machines install_cluster \
    unmapped_volume internet_down one_node_dies nodes_die_one_after_another power_cut all_machines_die
run_phases "$@"
