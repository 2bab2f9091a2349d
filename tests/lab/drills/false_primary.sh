# shellcheck shell=bash
# Runs on a replica. Replaces Patroni with an HTTPS server whose /primary succeeds, as in a split brain.
set -eu
systemctl stop patroni
mkdir -p /opt/false-primary
cd /opt/false-primary
printf 'HTTP/1.0 200 OK\r\nContent-Length: 31\r\n\r\n{"postmaster_start_time": "1"}\n' >primary
for path in replica 'replica?lag=16777216'; do printf 'HTTP/1.0 503 Service Unavailable\r\n\r\n' >"$path"; done
systemd-run --collect --same-dir -u false-primary \
    openssl s_server -quiet -HTTP -accept 0.0.0.0:8008 -cert /etc/patroni/tls/patroni.crt -key /etc/patroni/tls/patroni.key
