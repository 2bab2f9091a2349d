# Removes the workload from a host, whichever tool applied it. Packages stay installed.
# shellcheck shell=sh
set -eu
systemctl --quiet disable --now bench-1 bench-2 bench-3 bench-4 bench-5 2>/dev/null || true
rm -rf /etc/hac /var/lib/hacluster
for user in hac-reader hac-writer; do
    ! getent passwd "$user" >/dev/null || userdel "$user" 2>/dev/null
done
! getent group hac >/dev/null || groupdel hac
sync
