# shellcheck shell=sh
# Fails if the data directory is a mount point that holds anything besides PostgreSQL's files.

data=$(patroni_local setting data_dir) || exit 1
mountpoint -q "$data" || exit 0
for path in "$data"/* "$data"/.[!.]* "$data"/..?*; do
    [ -e "$path" ] || [ -L "$path" ] || continue
    case ${path##*/} in
    PG_VERSION | base | global | log | current_logfiles | pgsql_tmp* | postgresql.* | postmaster.* | patroni.dynamic.json) ;;
    pg_commit_ts | pg_dynshmem | pg_log | pg_logical | pg_multixact | pg_notify | pg_replslot | pg_serial) ;;
    pg_snapshots | pg_stat | pg_stat_tmp | pg_subtrans | pg_tblspc | pg_twophase | pg_wal | pg_xact) ;;
    pg_hba.conf* | pg_ident.conf* | backup_label* | backup_manifest | tablespace_map* | standby.signal | recovery.signal) ;;
    *)
        echo "the data directory $data is a mount point, and clearing it would also delete $path: move it elsewhere first" >&2
        exit 1
        ;;
    esac
done
