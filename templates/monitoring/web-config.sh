#!/bin/sh
# Managed by hacluster. Writes the TLS and login settings of Prometheus or Alertmanager to the file $1.
set -eu
umask 077
hash=$(mkpasswd --method=bcrypt --stdin </etc/hacluster-monitoring/admin.password)
cat >"$1" <<END
tls_server_config:
  cert_file: /etc/hacluster-monitoring/server.crt
  key_file: /etc/hacluster-monitoring/server.key
basic_auth_users:
  admin: "$hash"
END
