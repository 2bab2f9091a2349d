#!/bin/sh
# Runs a query in every database, and prints "incomplete" if that fails. Prints nothing if the server is down.
# Arguments: the path of psql, the port and the query.
export PGPORT="$2" PGCLIENTENCODING=UTF8
export PGOPTIONS='-c search_path=pg_catalog -c default_transaction_read_only=on -c timescaledb.disable_load=on'
# A connection limit of -2 marks a database whose DROP was interrupted.
"$1" -AtXq0 -d postgres -c 'select datname from pg_database where datallowconn and datconnlimit <> -2' 2>/dev/null |
    timeout 6 xargs -0 -I{} env PGDATABASE={} "$1" -AtXq -c "$3" || echo incomplete
