# shellcheck shell=sh
# The steps of `hacluster dr demote --reinit` on a node. Arguments: the data directory, the step and its value.
set -eu
data=$1
fail() { echo "$1" >&2 && exit 1; }

case $2 in
check)
    test -d "$data" || exit 0
    if mountpoint -q "$data" || test -L "$data" || test -L "$data/pg_wal" || test -n "$(ls -A "$data/pg_tblspc" 2>/dev/null)"; then
        fail "cannot set $data aside: it is a mount point, or has tablespaces or symbolic links"
    fi
    needed=$(du -sm "$data" | cut -f 1) free=$(df -m --output=avail "$data" | tail -n 1)
    test "$free" -gt "$needed" || fail "a second copy of $data needs $needed MiB, but $((free)) MiB are free"
    ;;
stop) systemctl stop patroni ;;
rename)
    test -e "$data/PG_VERSION" || exit 0
    ! test -d "/proc/$(head -n 1 "$data/postmaster.pid" 2>/dev/null || echo none)" || fail 'PostgreSQL is still running'
    mv -T "$data" "$3"
    install -d -o postgres -g postgres -m 0700 "$data"
    ;;
# The key `config` stays, so that Patroni bootstraps a standby whatever the region's initial role is.
forget)
    for key in leader status history sync failsafe initialize; do
        /usr/local/sbin/etcdctl --command-timeout=20s del "/hac/$3/$key"
    done
    ;;
start) systemctl start --no-block patroni ;;
esac
