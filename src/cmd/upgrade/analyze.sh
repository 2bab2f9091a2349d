# shellcheck shell=sh disable=SC2016
# Rebuilds the planner statistics, which an upgrade does not preserve. vacuumdb and autovacuum skip partitioned tables.
set -e
export PGOPTIONS='-c role=none -c search_path=pg_catalog -c statement_timeout=0 -c pg_stat_statements.track=none'
vacuumdb --all --analyze-in-stages
parents="select 'analyze ' || oid::regclass from pg_class where relkind = 'p' and not relispartition \gexec"
psql -XAt0 -c 'select datname from pg_database where datallowconn' |
    xargs -0 -n 1 sh -c 'printf %s "$0" | PGDATABASE=$1 psql -Xq -v ON_ERROR_STOP=1' "$parents"
