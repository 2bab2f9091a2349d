# shellcheck shell=bash
# Runs in the lab's network, in a directory with the drill's cluster.toml. The arguments select phases.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
zone=global.example.org servers='1 2'

# resolves NAME EXPECTED [DIG_OPTION...]: queries each server. The lab's addresses are shortened to their last octet.
resolves() {
    local server response
    for server in $servers; do
        response=$(lab sh node2 dig +short +tries=1 "@192.168.15.10$server" "$1" "${@:3}" | sed 's/^192.168.15.//' | sort | xargs)
        [[ $response == "$2" ]] || { echo "node$server resolves $1 to '$response', not '$2'" >&2; return 1; }
    done
}

is_primary() { [[ $(lab sh "$1" "runuser -u postgres -- psql -XAtc 'select pg_is_in_recovery()'") == f ]]; }

switch_to() { is_primary "$1" || hacluster switchover "$1" --auto-approve; }

install() {
    hacluster secrets init
    prints 1 'is missing on this node' apply
    for node in node1 node2; do "$TOOLS/bin/python" "$here/write_geoip.py" "$(lab root $node)/opt/countries.mmdb"; done
    apply
    is_converged
    lab sh node2 apt-get -qq install bind9-dnsutils
    resolves $zone "node1.$zone. node2.$zone." NS +tcp
    prints 0 "node2.$zone. A 192.168.15.102" hacluster explain gdnsd
}

pools() {
    for node in node1 node2 node3; do
        lab sh $node 'mkdir -p /srv/www && touch /srv/www/up && systemd-run -u web python3 -m http.server -d /srv/www 8080'
    done
    eventually resolves www.$zone 103 +subnet=198.51.100.0/24
    resolves www.$zone 103 +subnet=203.0.113.0/24
    eventually resolves www.$zone '101 102'
    lab sh node1 rm /srv/www/up
    eventually resolves www.$zone 102
    lab sh node2 rm /srv/www/up
    eventually resolves www.$zone 103
    lab sh node1 touch /srv/www/up
    lab sh node3 systemctl stop web
    eventually resolves www.$zone 101 +subnet=203.0.113.0/24
    cp -r "$here/../../../../node/hacluster_node" "$(lab root node1)/root/"
    prints 0 "{name=\"www.$zone\",pool=\"2\",address=\"192.168.15.103\"} 0" lab sh node1 python3 -m hacluster_node.collectors.gdnsd
}

# An HTTPS server with node1's certificate plays a former primary that has returned.
second_primary() {
    switch_to node3
    eventually resolves db.$zone 103
    eventually resolves $zone 103
    lab sh node1 'bash -s' <"$here/../false_primary.sh"
    sleep 15
    resolves db.$zone 103
    lab sh node2 'systemctl stop gdnsd && systemctl start gdnsd'
    servers=2 resolves db.$zone no-primary.invalid.
    lab sh node1 'systemctl stop false-primary && systemctl start patroni'
    eventually resolves db.$zone 103
    eventually hacluster status
}

has_failed_over() { { is_primary node2 && resolves db.$zone 102; } || { is_primary node3 && resolves db.$zone 103; }; }

lost_node() {
    switch_to node1
    eventually resolves db.$zone 101
    lab kill node1
    servers=2 eventually resolves db.$zone no-primary.invalid.
    servers=2 eventually has_failed_over
    lab boot node1
    eventually has_failed_over
    eventually hacluster status
}

renamed_zone() {
    sed -i s/global.example.org/world.example.org/ cluster.toml
    apply
    is_converged
    zone=world.example.org eventually has_failed_over
}

(($#)) || set -- install pools second_primary lost_node renamed_zone
for phase; do "$phase"; done
echo 'names followed health, client networks, continents and the primary; a second primary did not get the name'
