# shellcheck shell=bash
# Grafana is a stand-in, which a signed repository of the lab serves. Its data sources are real.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=common.sh
. "$here/common.sh"
# shellcheck source=grafana_package/repository.sh
. "$here/grafana_package/repository.sh"

declare_cluster() {
    mkdir -p playbooks templates
    cp "$here/shop.toml" playbooks/
    echo '{"title": "Exported"}' >templates/shop.json
    hacluster secrets init
    cat >>cluster.toml <<END
[backup]
enabled = false
[postgres]
user = [{ name = "grafana", instance = "timescaledb", member_of = ["pg_read_all_data"], password = "secret://reader" }]
[timescaledb]
[monitoring]
hosts = ["node1"]
[logs]
[traces]
[grafana]
timescaledb_user = "grafana"
$(repository_keys)
END
    bundle_victoria_logs
    bundle_trace_programs
    for name in reader monitoring-password logs-password; do printf %s "$PASSWORD" | hacluster secrets set "$name"; done
}

log_in() { as_admin "$1" "$(hacluster output grafana.node1.url)/api/user"; }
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

lose_plugins() {
    lab sh node1 mv /usr/share/grafana/data /usr/share/grafana/lost
    prints 1 'has not loaded the Prometheus plugin' apply
    lab sh node1 mv /usr/share/grafana/lost /usr/share/grafana/data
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
lose_plugins
panels=$(eventually python3 "$here/../../check_panels.py" node1)
remove_grafana
echo "$panels"
