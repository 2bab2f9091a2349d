# shellcheck shell=sh
# Upgrades PostgreSQL's data to another major version, by copying it or with hard links.
# The caller defines patroni_local, which runs the program patroni.local.

# upgrade_room DIRECTORY DATA: fails unless DIRECTORY has space for a copy of DATA plus 10%.
upgrade_room() {
    size=$(du -sm "$2" | cut -f1)
    room=$(df -Pm "$1" | awk 'NR == 2 { print $4 }')
    [ "$room" -gt $((size + size / 10)) ] && return
    echo "$1 has $room MiB free, but a copy of the data needs $((size + size / 10)) MiB" >&2
    return 1
}

# upgrade_control PROGRAMS DATA FIELD: prints a field of pg_controldata.
upgrade_control() { LC_ALL=C "$1/pg_controldata" "$2" | sed -n "s/^$3: *//p"; }

# upgrade_unlock DATA: pg_upgrade --link disables the old data, which stays usable until the new data is started.
upgrade_unlock() { [ ! -e "$1/global/pg_control.old" ] || mv "$1/global/pg_control.old" "$1/global/pg_control"; }

# upgrade_convert copy|link OLD OLD_PROGRAMS WORK PROGRAMS [--check]: writes the upgraded data to WORK/data.
upgrade_convert() (
    method=$1 old=$2 before=$3 work=$4 programs=$5 check=${6:-}
    cd "$work" || return 1
    set -- -D "$work/data" -E UTF8 --locale=C.UTF-8 -A peer
    if [ "$(upgrade_control "$before" "$old" 'Data page checksum version')" != 0 ]; then
        set -- "$@" --data-checksums
    elif [ "$(basename "${programs%/bin*}")" -ge 18 ]; then
        set -- "$@" --no-data-checksums
    fi
    if ! runuser -u postgres -- "$programs/initdb" "$@" >"$work/log" 2>&1; then
        tail -n 5 "$work/log" >&2
        return 1
    fi
    # pg_upgrade loads the library of every extension, and some libraries must be preloaded. It also
    # creates the logical slots, and a replication origin for each subscription.
    kept='shared_preload_libraries|cron\.database_name|wal_level|max_replication_slots|max_locks_per_transaction'
    origins=
    [ "$(basename "${programs%/bin*}")" -lt 18 ] || origins='s/^max_replication_slots =/max_active_replication_origins =/p'
    runuser -u postgres -- sed -nE "/^($kept) =/p; $origins" "$old/postgresql.conf" |
        runuser -u postgres -- tee "$work/data/postgresql.auto.conf" >/dev/null
    set -- -b "$before" -B "$programs" -d "$old" -D "$work/data" -U postgres
    [ "$method" = copy ] || set -- "$@" --link
    if ! runuser -u postgres -- "$programs/pg_upgrade" "$@" ${check:+"$check"} >"$work/log" 2>&1; then
        # pg_upgrade lists the incompatible objects in separate files.
        tail -n 12 "$work/log" >&2
        find "$work/data" -name '*.txt' -exec head -n 20 {} + >&2
        find "$work" -name 'pg_upgrade_dump_*.log' -exec grep -h '^pg_[a-z]*: error' {} + >&2
        return 1
    fi
    runuser -u postgres -- truncate -s 0 "$work/data/postgresql.auto.conf"
)

# upgrade copy|link DATA PROGRAMS [--check]: DATA and PROGRAMS are the new version's directories. The check works
# while the old server runs. The upgrade requires Patroni to be stopped on all hosts, and can be repeated.
upgrade() {
    method=$1 new=$2 programs=$3 check=${4:-}
    old=$(patroni_local setting data_dir) before=$(patroni_local setting bin_dir)
    folder=${new%/*}
    work=$folder/.hacluster-upgrade
    if [ -e /var/lib/hacluster/upgrade/state.json ]; then
        echo 'an online upgrade keeps a second copy of the data: remove it with "hacluster upgrade --discard"' >&2
        return 1
    fi
    if [ -e "$new/PG_VERSION" ]; then
        echo "$new already contains data: if it is not needed, move it elsewhere" >&2
        return 1
    fi
    if mountpoint -q "$new" || [ -n "$(ls -A "$new" 2>/dev/null)" ]; then
        echo "$new is a mount point or is not empty: set data in [postgres] to a new subdirectory" >&2
        return 1
    fi
    install -d -o postgres -g postgres "$folder"
    rm -rf "$work"
    [ "$method" = link ] || upgrade_room "$folder" "$old" || return 1
    install -d -o postgres -g postgres -m 0700 "$work"
    upgrade_unlock "$old"
    upgrade_convert "$method" "$old" "$before" "$work" "$programs" "$check" || { upgrade_unlock "$old"; return 1; }
    # The new directory appears last, so that its presence shows a later run that the conversion is complete.
    if [ -z "$check" ] && ! { patroni_local set-system-id "$(upgrade_control "$programs" "$work/data" 'Database system identifier')" &&
        mv -T "$work/data" "$new"; }; then
        upgrade_unlock "$old"
        patroni_local set-system-id "$(upgrade_control "$before" "$old" 'Database system identifier')"
        return 1
    fi
    sync "$folder" && rm -rf "$work"
}

# upgrade_progress DATA PROGRAMS: prints the version that Patroni is set up for, and the state of this member's data:
# `converted`, or the state in its pg_control.
upgrade_progress() {
    old=$(patroni_local setting data_dir) before=$(patroni_local setting bin_dir)
    basename "${before%/bin}"
    [ "$old" != "$1" ] || return 0
    if [ -e "$1/PG_VERSION" ]; then
        [ "$(upgrade_control "$2" "$1" 'Database system identifier')" != "$(patroni_local system-id)" ] || echo converted
    else
        upgrade_unlock "$old"
        upgrade_control "$before" "$old" 'Database cluster state'
    fi
}
