#!/bin/sh
# Sets up the user, the files and the modes as Grafana's package does, and restarts the service after an upgrade.
set -e
getent passwd grafana >/dev/null || useradd --system --user-group grafana
install -d -o grafana -g grafana /var/lib/grafana
mkdir -p /etc/grafana/provisioning/dashboards /etc/grafana/provisioning/datasources
[ -e /etc/grafana/grafana.ini ] || echo '[server]' >/etc/grafana/grafana.ini
find /etc/grafana -mindepth 1 -exec chown root:grafana {} +
find /etc/grafana -type f -exec chmod 0640 {} + -o -type d -exec chmod 0755 {} +
[ -z "${2:-}" ] || systemctl restart grafana-server
