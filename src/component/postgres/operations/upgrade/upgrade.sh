# shellcheck shell=sh
# Upgrades a copy of PostgreSQL's data to another major version. The old data is kept.

# upgrade_setting NAME: prints a PostgreSQL setting from the local Patroni configuration.
upgrade_setting() {
    python3 -c 'import sys, yaml
print(yaml.safe_load(open("/etc/patroni/config.yml"))["postgresql"][sys.argv[1]])' "$1"
}

# upgrade_room DIRECTORY DATA: fails unless DIRECTORY has space for a copy of DATA plus 10%.
upgrade_room() {
    size=$(du -sm "$2" | cut -f1)
    room=$(df -Pm "$1" | awk 'NR == 2 { print $4 }')
    [ "$room" -gt $((size + size / 10)) ] && return
    echo "$1 has $room MiB free, but a copy of the data needs $((size + size / 10)) MiB" >&2
    return 1
}

# upgrade_tell ID: stores the new system identifier in etcd. It also clears Patroni's status, sync
# and history keys, so that no member waits for the old WAL position, standby or timeline.
upgrade_tell() {
    python3 - "$1" <<'END'
import sys
from patroni.config import Config
from patroni.dcs import get_dcs

dcs = get_dcs(Config("/etc/patroni/config.yml"))
for path in (dcs.status_path, dcs.sync_path, dcs.history_path):
    dcs._client.deleterange(path)
if not dcs.initialize(create_new=False, sysid=sys.argv[1]):
    sys.exit("cannot store the new system identifier in etcd")
END
}

# upgrade check|go DATA PROGRAMS: DATA and PROGRAMS are the new version's directories. `check` works
# while the old server runs. `go` requires Patroni to be stopped on all hosts.
upgrade() {
    how=$1 new=$2 programs=$3
    old=$(upgrade_setting data_dir) before=$(upgrade_setting bin_dir)
    folder=${new%/*}
    work=$folder/.hacluster-upgrade
    if [ -e "$new/PG_VERSION" ]; then
        echo "$new already contains data: if it is not needed, move it elsewhere" >&2
        return 1
    fi
    if mountpoint -q "$new" || [ -n "$(ls -A "$new" 2>/dev/null)" ]; then
        echo "$new is a mount point or is not empty: set data in [postgres] to a new subdirectory" >&2
        return 1
    fi
    install -d -o postgres -g postgres "$folder"
    upgrade_room "$folder" "$old" || return 1
    rm -rf "$work"
    install -d -o postgres -g postgres -m 0700 "$work"
    cd "$work" || return 1
    sums=$("$before/pg_controldata" "$old" | sed -n 's/^Data page checksum version: *//p')
    set -- -D "$work/data" -E UTF8 --locale=C.UTF-8 -A peer
    [ "$sums" = 0 ] || set -- "$@" --data-checksums
    if ! runuser -u postgres -- "$programs/initdb" "$@" >"$work/log" 2>&1; then
        tail -n 5 "$work/log" >&2
        return 1
    fi
    # pg_upgrade loads the library of every extension, and some libraries must be preloaded.
    runuser -u postgres -- sed -nE '/^(shared_preload_libraries|cron\.database_name) =/p' "$old/postgresql.conf" |
        runuser -u postgres -- tee "$work/data/postgresql.auto.conf" >/dev/null
    set -- -b "$before" -B "$programs" -d "$old" -D "$work/data" -U postgres
    [ "$how" = go ] || set -- "$@" --check
    if ! runuser -u postgres -- "$programs/pg_upgrade" "$@" >"$work/log" 2>&1; then
        # pg_upgrade lists the incompatible objects in separate files.
        tail -n 12 "$work/log" >&2
        find "$work/data" -name '*.txt' -exec head -n 20 {} + >&2
        return 1
    fi
    if [ "$how" = go ]; then
        runuser -u postgres -- truncate -s 0 "$work/data/postgresql.auto.conf"
        mv -T "$work/data" "$new" && sync "$folder" || return 1
        upgrade_tell "$("$programs/pg_controldata" "$new" | sed -n 's/^Database system identifier: *//p')" || {
            # The old server stays in use, so delete this copy before it becomes stale.
            rm -rf "$new"
            return 1
        }
    fi
    cd / && rm -rf "$work"
}
