#!/bin/bash
# Prepares a fresh lab host for the `pct` stand-in: a template, LXC, the bridge vmbr0, and the start at boot.
set -euo pipefail
mkdir -p /var/lib/vz/template/cache /etc/pve/lxc
tar -C / --one-file-system --exclude=./{var/lib/vz,'srv/repo/*','var/log/journal/*','root/*',usr/sbin/pct,'etc/ssh/ssh_host_*'} \
    -cf /var/lib/vz/template/cache/debian-13.tar .
systemctl mask lxc-net.service lxc.service
apt-get -qy --no-install-recommends install lxc uidmap iputils-ping >/dev/null
echo root:100000:65536 | tee -a /etc/subuid >>/etc/subgid

# The kernel lets an unprivileged container mount proc and sysfs only if its parent has complete mounts of them.
cat >/etc/systemd/system/pve-guests.service <<'END'
[Unit]
Wants=network-online.target
After=network-online.target
[Service]
Type=oneshot
ExecStart=mount --mkdir -t proc proc /run/pve/proc
ExecStart=mount --mkdir -t sysfs sysfs /run/pve/sys
ExecStart=sh -c 'grep -ls "^onboot: 1" /etc/pve/lxc/*.conf | xargs -r basename -s .conf | xargs -rn1 pct start'
[Install]
WantedBy=multi-user.target
END
systemctl enable --now pve-guests.service

cd /etc/systemd/network
printf '[NetDev]\nName=vmbr0\nKind=bridge\nMACAddress=%s\n' "$(</sys/class/net/host0/address)" >vmbr0.netdev
sed s/host0/vmbr0/ 10-host0.network >10-vmbr0.network
printf '[Match]\nName=host0\n[Network]\nBridge=vmbr0\n' >10-host0.network
networkctl reload
