# shellcheck shell=bash
# The stand-in for Grafana, on a node that also has Prometheus.
# shellcheck source=tests/lab/drills/data_stores/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"
# shellcheck source=tests/lab/drills/telemetry/grafana_package/repository.sh
source "$HERE/../telemetry/grafana_package/repository.sh"
umask 022

add_packages() {
    lab packages gpg prometheus promtool prometheus-alertmanager prometheus-exporter-exporter \
        prometheus-blackbox-exporter whois systemd-journal-remote
}
data() { on node1 'cat /var/lib/grafana/marker /var/lib/hacluster-grafana/secret_key'; }

start_repository
add_packages
write_inventory 1 <<END
[monitoring]
[data_backup]
$(bucket_table)
[grafana]
$(repository_keys)
END
init_secrets
apply
on node1 'echo kept >/var/lib/grafana/marker'
before=$(data)
hacluster data backup grafana
hacluster data test grafana
prints 0 'Without a backup: metrics.' hacluster explain data

lab reset node1
add_packages
follow 'data restore grafana' apply
apply
[[ $(data) == "$before" ]]
is_converged
echo "the marker and the encryption key returned"
