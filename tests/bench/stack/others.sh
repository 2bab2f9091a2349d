# The manual install of the database stack, script 3 of 3, for every host: starts Patroni, waits
# until it is the primary or a streaming replica, and starts keepalived for the VIP.
# shellcheck shell=sh
set -eu
systemctl --quiet enable --now patroni
until curl -s -m 1 --cacert /etc/patroni/tls/ca.crt https://127.0.0.1:8008/patroni |
    grep -qE '"role": "primary"|"replication_state": "streaming"'; do sleep 0.1; done
systemctl --quiet enable keepalived
systemctl restart keepalived
# Without this marker, hacluster would restart keepalived again.
install -d -m 0700 /var/lib/hacluster
touch /var/lib/hacluster/keepalived-restarted
systemctl --quiet enable --now hacluster-checker
for timer in etcd-leader patroni-hand-back; do
    [ ! -e "/etc/systemd/system/$timer.timer" ] || systemctl --quiet enable --now "$timer.timer"
done
