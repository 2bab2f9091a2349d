# shellcheck shell=sh
# dump-table DATABASE TABLE: prints SQL that recreates a table with its partitions, child tables and rows.
set -eu
export PGDATABASE="$1" PGCLIENTENCODING=UTF8 PGOPTIONS='-c role=none -c statement_timeout=0'
cd /
table=$(echo "select :'name'::pg_catalog.regclass::pg_catalog.oid" | psql -XAtq -v ON_ERROR_STOP=1 -v name="$2")
PGOPTIONS="$PGOPTIONS -c search_path=pg_catalog -c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=3"

query() { psql -XAtq -v ON_ERROR_STOP=1 "$@"; }

name=$(query -c "select $table::regclass")
family="with recursive family (id) as (
    select $table::oid union select inhrelid from pg_inherits join family on inhparent = id)"
query >&2 <<END
$family select 'warning: no backup has the rows of the unlogged table ' || id::regclass
from family join pg_class on oid = id where relpersistence = 'u'
union select 'warning: if it was dropped with the table, create it again: '
    || replace(pg_describe_object(classid, objid, objsubid), 'rule _RETURN on ', '')
from pg_depend d where refclassid = 'pg_class'::regclass and refobjid in (table family)
    and (classid, objid) not in (select 'pg_class'::regclass, id from family
        union select tableoid, oid from pg_constraint where conparentid <> 0)
    and (classid = 'pg_publication_rel'::regclass or deptype = 'n' and not exists (select from pg_depend
        where (classid, objid) = (d.classid, d.objid) and deptype in ('a', 'i') and refobjid in (table family)))
order by 1
END

dimensions=
if [ -n "$(query -c "select 1 from pg_extension where extname = 'timescaledb'")" ]; then
    dimensions=$(query -c "select format('SELECT %s.%s(%L, %L, %s%s);', extnamespace::regnamespace,
            case dimension_number when 1 then 'create_hypertable' else 'add_dimension' end, $table::regclass, column_name,
            coalesce('number_partitions => ' || num_partitions, 'chunk_time_interval => '
                || coalesce(integer_interval::text, 'interval ' || quote_literal(time_interval))),
            case dimension_number when 1 then ', create_default_indexes => false' end)
        from timescaledb_information.dimensions, pg_extension where extname = 'timescaledb'
            and format('%I.%I', hypertable_schema, hypertable_name) = $table::regclass::text order by dimension_number")
fi
if [ -z "$dimensions" ]; then
    # pg_dump includes descendants by itself only from PostgreSQL 16 on.
    names=$(query -c "$family select '--table=' || id::regclass from family")
    dump() { printf %s "$names" | xargs -d '\n' -x -n 100000 -s 1000000 pg_dump --strict-names --no-publications "$@"; }
    # A single partition is attached last, because its parent would give it a second copy of each index.
    attach=$(query -c "select case when oid = $table
            then format('ALTER TABLE ONLY %s ATTACH PARTITION %s %s;', inhparent::regclass, oid::regclass, pg_get_expr(relpartbound, oid))
            else format('ALTER INDEX %s ATTACH PARTITION %s;', inhparent::regclass, oid::regclass) end
        from pg_class join pg_inherits on inhrelid = oid left join pg_index on indexrelid = oid
        where relispartition and $table in (oid, indrelid) order by oid <> $table")
    [ -n "$attach" ] || { dump; exit; }
    beginning=$(dump --section=pre-data)
    ending=$(dump --section=post-data)
    printf '%s\n' "$beginning" | grep -avxF "$attach"
    dump --section=data
    printf '%s\n' "$ending" | grep -avxF "$attach"
    printf '%s\n' "$attach"
    exit
fi

# The rows of a hypertable are in chunks, which only TimescaleDB can create.
echo "warning: the compression settings and policies of $name are not restored" >&2
columns=$(query -c "select string_agg(quote_ident(attname), ', ') from pg_attribute
    where attrelid = $table and attnum > 0 and not attisdropped and attgenerated = ''")
ending=$(pg_dump --table="$name" --section=post-data --no-publications)
pg_dump --table="$name" --section=pre-data --section=data
printf '%s\n' "$dimensions" "COPY $name ($columns) FROM stdin;"
query -c "copy (select $columns from $name) to stdout"
printf '%s\n' '\.' "$ending" | sed '/^CREATE TRIGGER ts_\(insert_blocker\|cagg_invalidation_trigger\) /d; s/^ALTER TABLE ONLY /ALTER TABLE /'
