# shellcheck shell=bash
# Runs hacluster on copies of this directory's inventories, as a user who needs sudo. Requires its own mount
# namespace, so that the sudoers rule and the home directory exist only for this command.
set -euo pipefail
[[ $(readlink /proc/self/ns/mnt) != "$(readlink /proc/1/ns/mnt)" ]]
mount -t tmpfs -o mode=0755 none /etc/sudoers.d
echo 'nobody ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/rehearsal
mount -t tmpfs -o "mode=0700,uid=$(id -u nobody)" none /media
install -o nobody -t /media cluster.toml old.toml "$(type -P hacluster)"
cd /media
setpriv --reuid nobody --regid nogroup --clear-groups env -i HOME=/media PATH=/usr/bin:/bin ./hacluster "$@"
[[ -z $(find . ! -user nobody) ]]
