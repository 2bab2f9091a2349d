# shellcheck shell=bash
# Grafana is a stand-in, which a signed repository of the lab serves. Its data sources are real.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=common.sh
. "$here/common.sh"
export GNUPGHOME=$PWD/gnupg

build_package() {
    install -D "$here/grafana_package/grafana.py" package/usr/share/grafana/bin/grafana
    install -D "$here/grafana_package/postinst.sh" package/DEBIAN/postinst
    install -D -m 0644 -t package/usr/lib/systemd/system "$here/grafana_package/grafana-server.service"
    printf 'Package: grafana\nVersion: 1\nArchitecture: all\nDepends: python3\nMaintainer: lab\nDescription: stand-in\n' >package/DEBIAN/control
    dpkg-deb -Zgzip --root-owner-group --build package site/pool/grafana.deb
}

start_repository() {
    local index
    index=main/binary-$ARCH/Packages
    mkdir -p site/pool "site/dists/stable/${index%/*}" && mkdir -m 0700 gnupg
    build_package
    gpg --batch --quiet --passphrase '' --quick-generate-key lab@example.org ed25519 sign never
    gpg --armor --export >site/gpg.key
    (cd site && dpkg-scanpackages pool >"dists/stable/$index")
    (cd site/dists/stable && printf 'Suite: stable\nComponents: main\nDate: %s\nSHA256:\n %s %s %s\n' \
        "$(date -Ru)" "$(sha256sum <"$index" | cut -c1-64)" "$(stat -c %s "$index")" "$index" | gpg --clearsign >InRelease)
    python3 -m http.server --bind 192.168.15.1 --directory site 8081 >/dev/null 2>&1 &
    server=$!
    trap 'kill "$server"; gpgconf --kill gpg-agent; rm -rf site package gnupg playbooks templates bundle cluster.lock' EXIT
    eventually curl -fsS -o /dev/null http://192.168.15.1:8081/gpg.key
}

declare_cluster() {
    mkdir -p playbooks templates
    cp "$here/shop.toml" playbooks/
    echo '{"title": "Exported"}' >templates/shop.json
    hacluster secrets init
    cat >>cluster.toml <<END
[postgres]
user = [{ name = "grafana", instance = "timescaledb", member_of = ["pg_read_all_data"], password = "secret://reader" }]
[timescaledb]
[monitoring]
hosts = ["node1"]
[logs]
[traces]
[grafana]
timescaledb_user = "grafana"
repository = "http://192.168.15.1:8081"
fingerprint = "$(gpg --with-colons --list-keys | awk -F: '$1 == "fpr" { print $10 }')"
END
    bundle_victoria_logs
    bundle_trace_programs
    for name in reader monitoring-password logs-password; do printf %s "$PASSWORD" | hacluster secrets set "$name"; done
}

log_in() { https -u "admin:$1" "$(hacluster output grafana.node1.url)/api/user"; }
query_data_sources() { lab sh node1 'cd / && runuser -u grafana python3 -' <"$here/query_data_sources.py"; }
started_at() { lab sh node1 systemctl show -p ActiveEnterTimestampMonotonic grafana-server; }

keep_another_grafana() {
    lab sh node1 'mkdir /var/lib/grafana && touch /var/lib/grafana/grafana.db'
    prints 1 'a Grafana that hacluster did not install' apply
    lab sh node1 '! test -e /etc/grafana && rm -r /var/lib/grafana'
}

install_grafana() {
    apply
    is_converged
    log_in "$(hacluster output grafana.password)"
    eventually prints 0 'Prometheus Logs Traces TimescaleDB' query_data_sources
    prints 0 'exported.json nodes.json overview.json postgresql.json replication.json shop.json' \
        lab sh node1 'ls /etc/grafana/hacluster-dashboards | xargs'
    lab sh node1 dpkg-reconfigure grafana
    eventually log_in "$(hacluster output grafana.password)"
    is_converged
}

change_without_restart() {
    local before old
    before=$(started_at) old=$(hacluster output grafana.password)
    echo '{"title": ' >templates/shop.json
    prints 1 'exported.json' apply
    sed -i '/^name     = "exported"/,$d' playbooks/shop.toml && sed -i '$d' playbooks/shop.toml
    printf %s "$PASSWORD" | hacluster secrets set grafana-password
    apply
    lab sh node1 '! test -e /etc/grafana/hacluster-dashboards/exported.json'
    log_in "$PASSWORD"
    prints 22 401 log_in "$old"
    [[ $(started_at) == "$before" ]]
    is_converged
}

remove_grafana() {
    sed -i '/^\[grafana\]/,$d' cluster.toml
    hacluster apply --auto-approve --no-diff --allow-destroy
    lab sh node1 '! systemctl is-active grafana-server && ! find /etc/apt -name "hacluster-grafana*" | grep .'
}

start_repository
declare_cluster
keep_another_grafana
install_grafana
change_without_restart
panels=$(eventually python3 "$here/../../check_panels.py" node1)
remove_grafana
echo "$panels"
