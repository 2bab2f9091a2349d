#!/bin/sh
# Managed by hacluster. Patroni runs this script as pg_rewind. It first keeps the WAL that the rewind discards.
previous='' data='' source=''
for argument; do
    case $previous in
    -D) data=$argument ;;
    --source-server) source=$argument ;;
    esac
    previous=$argument
done
# Patroni tests for the program with --help.
[ -n "$data" ] || exit 0
pg_rewind=/usr/lib/postgresql/$(cat "$data/PG_VERSION")/bin/pg_rewind
free_mib() { df -m --output=avail "$data/" "$data/pg_wal/" | sed 1d | sort -n | head -n 1; }
# A rewind that fills the disk leaves data that must be copied again. The amount to copy includes what it overwrites.
if [ "$(free_mib)" -lt 1024 ]; then
    needed=$("$pg_rewind" "$@" --dry-run --progress 2>&1 | sed -n 's/.*need to copy \([0-9]*\) MB.*/\1/p')
    needed=$((${needed:-1024} < 1024 ? needed + 32 : 1024))
    [ "$(free_mib)" -ge $needed ] || logger -t patroni "pg_rewind waits until $needed MiB are free in $data"
    while [ "$(free_mib)" -lt $needed ]; do sleep 2; done
fi
# A failure must not keep the node out of the cluster.
timeout 120 /usr/bin/python3 -B /usr/local/lib/hacluster-recorder/recorder_wal.py "$source"
exec "$pg_rewind" "$@"
