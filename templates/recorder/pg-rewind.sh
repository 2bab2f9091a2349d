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
# A failure must not keep the node out of the cluster.
timeout 120 /usr/bin/python3 -B /usr/local/lib/hacluster-recorder/recorder_wal.py "$source"
exec "/usr/lib/postgresql/$(cat "$data/PG_VERSION")/bin/pg_rewind" "$@"
