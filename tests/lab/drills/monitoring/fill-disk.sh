# Gives this node a file system that is 90 % full, also after a reboot.
# shellcheck shell=sh
set -e
cat >/etc/systemd/system/fill-disk.service <<'UNIT'
[Unit]
Before=hacluster-node-exporter.service

[Service]
Type=oneshot
ExecStart=mkdir -p /mnt/data
ExecStart=mount -t tmpfs -o size=100m tmpfs /mnt/data
ExecStart=fallocate -l 90M /mnt/data/big

[Install]
WantedBy=multi-user.target
UNIT
systemctl -q enable --now fill-disk
sync
