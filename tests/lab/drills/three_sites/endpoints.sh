# shellcheck shell=bash
# Tests the routing of a local HAProxy, and the PgCat service with a stand-in image. The arguments select phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
# shellcheck source=urls.sh
. "$here/urls.sh"

# server_of PORT_NAME: prints the address of the member that a client on the application node reaches.
server_of() { lab sh nas "PGSSLROOTCERT=/etc/hacluster/pki/ca.crt psql -XAtc 'select inet_server_addr()' '$(cat "$1.url")'"; }
routes() { prints 0 "192.168.15.10${2#node}" server_of "$1"; }
switch_to() { routes write "$1" 2>/dev/null || hacluster switchover "$1" --auto-approve; }

install() {
    hacluster secrets init
    apply
    lab sh nas apt-get -qq install --no-install-recommends postgresql-client-17 busybox-static
    for port in write read; do hacluster output --show-secrets haproxy.shop.shop.${port}_url | save_url $port nas; done
    grep -q '@127.0.0.1:5000/shop?sslmode=verify-full' write.url
}

reads() {
    switch_to node2
    eventually routes write node2
    for _ in 1 2 3 4; do routes read node2; done
    # The former primary cannot take over until it has rejoined.
    eventually hacluster status
    switch_to node1
    eventually routes write node1
    eventually routes read node2
    for _ in 1 2 3 4; do routes read node2; done
    lab sh node2 systemctl stop patroni
    eventually routes read node3
    lab sh node2 systemctl start patroni
    eventually routes read node2
}

writes() {
    for _ in 1 2 3 4 5; do
        lab sh nas systemctl reload haproxy
        routes write node1
    done
    lab sh node3 'bash -s' <"$here/../false_primary.sh"
    eventually prints 0 'active_servers{proxy="leader"} 2' lab sh nas curl -s http://127.0.0.1:8404/metrics
    for _ in 1 2 3; do prints 2 'server closed the connection' server_of write; done
    routes read node2
    lab sh node3 'systemctl stop false-primary && systemctl start patroni'
    eventually routes write node1
    eventually hacluster status
}

# A client that HAProxy kept waiting would time out instead.
no_primary() {
    lab sh nas ip route add blackhole 192.168.15.101
    eventually prints 0 'active_servers{proxy="leader"} 0' lab sh nas curl -s http://127.0.0.1:8404/metrics
    prints 2 'server closed the connection' lab sh nas 'PGCONNECT_TIMEOUT=2 psql -X -h 127.0.0.1 -p 5000'
    lab sh nas ip route del blackhole 192.168.15.101
    eventually routes write node1
    eventually hacluster status
}

# The stand-in does not add TLS, which PostgreSQL requires.
save_pgcat_url() { hacluster output --show-secrets pgcat.shop.shop.url | sed s/=disable/=require/ | save_url pgcat nas; }

pgcat() {
    lab sh nas 'bash -s' <"$here/pgcat_image.sh"
    printf '[pgcat]\nimage = "example.org/pgcat:1"\nsplit_reads = true\n' >>cluster.toml
    apply
    save_pgcat_url
    routes pgcat node2
    sed -i 's/^split_reads = true/port = 6433/' cluster.toml
    apply
    is_converged
    save_pgcat_url
    routes pgcat node1
    switch_to node3
    eventually routes pgcat node3
}

(($#)) || set -- install reads writes no_primary pgcat
run_phases "$@"
echo 'reads stayed in the site, and writes were refused while two members claimed to be the primary'
