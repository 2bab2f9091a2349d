"""The queries of `insights`. Each row has a `subject`, the `evidence`, and the `sql` that would fix the problem.

The queries read only catalogs and statistics. Sizes come from `relpages`, because measuring a relation locks it.
"""

# Ending these sessions would abort a backup, an import or an upgrade.
MAINTENANCE = "'^(pgBackRest|pg_dump|pg_restore|hacluster)'"
# Ending a session that waits for a standby publishes a commit that a failover can still lose.
SESSIONS = {
    "blocked_session": f"""
select format('session %s', waiter.pid) subject, waiter.datname "database", waiter.query, holder.query blocking_query,
  format('blocked by %s; its statement started %s ago',
    coalesce('session ' || holder.pid || ' (' || concat_ws(', ', holder.usename, holder.state) || ')',
      'a prepared transaction'), date_trunc('second', now() - waiter.query_start)) evidence,
  case when holder.wait_event = 'SyncRep' then '-- the commit waits for a standby; see `hacluster status`'
    when holder.application_name ~ {MAINTENANCE} then '-- wait for the backup, import or upgrade that holds the lock'
    when holder.backend_type = 'client backend' then format('SELECT pg_terminate_backend(%s);', holder.pid)
    else format('SELECT pg_cancel_backend(%s);', waiter.pid) end "sql"
from pg_stat_activity waiter cross join unnest(pg_blocking_pids(waiter.pid)) blocker
left join pg_stat_activity holder on holder.pid = blocker
where waiter.wait_event_type = 'Lock' and waiter.query_start < now() - interval '1s'
-- Sessions in the same queue also block each other, but only the head of the chain is the cause.
order by holder.wait_event_type is not distinct from 'Lock', waiter.query_start limit 20
""",
    "long_transaction": f"""
select format('session %s', pid) subject, datname "database", query,
  format('open for %s (%s, %s)', date_trunc('second', now() - xact_start), usename, state) evidence,
  format('SELECT pg_terminate_backend(%s);', pid) "sql"
from pg_stat_activity where backend_type = 'client backend' and xact_start < now() - interval '1min'
  and wait_event_type is distinct from 'Lock' and wait_event is distinct from 'SyncRep'
  and application_name !~ {MAINTENANCE}
union all
select format('prepared transaction %s', transaction), "database", null,
  format('prepared %s ago', date_trunc('second', now() - prepared)),
  format('-- let the transaction manager resolve %s: it may have committed the other branches', to_json(gid))
from pg_prepared_xacts where prepared < now() - interval '1min' and not pg_is_in_recovery()
""",
}

# The user's tables and indexes. An index is optional if no constraint, replica identity or parent index needs it.
RELATIONS = """
with tables as (
  select c.* from pg_class c join pg_namespace n on n.oid = relnamespace
  where relkind in ('r', 'm', 'p') and nspname !~ '^(pg_|_timescaledb|information_schema$)'
    and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')
), indexes as (
  select i.*, c.relam, c.relkind, c.relpages, c.reltuples, indexrelid::regclass::text "name",
    (indkey::int2[])[0:indnkeyatts - 1] keys, pg_size_pretty(c.relpages * 8192::bigint) size,
    regexp_replace(concat(indexprs, '|', indpred), ':location -?\\d+', '', 'g') expressions,
    not (indisunique or indisexclusion or indisreplident or indisclustered or c.relispartition or t.relhassubclass)
      and c.relkind = 'i' is_optional
  from pg_index i join pg_class c on c.oid = indexrelid join tables t on t.oid = indrelid
)
"""

UNUSED_INDEXES = """
select "name" subject, format('%s, and no scan on any member since the statistics were reset', size) evidence,
  format('DROP INDEX CONCURRENTLY %s;', "name") "sql"
from indexes where is_optional and indisvalid and pg_stat_get_numscans(indexrelid) = 0 and relpages >= 128
  and not exists (select from pg_constraint where contype = 'f' and conrelid = indrelid and keys[1] = any (conkey))
"""

SCHEMA = {
    "invalid_index": """
select "name" subject, 'a concurrent build failed, so queries cannot use the index' evidence,
  format('%s INDEX CONCURRENTLY %s;', case when "name" ~ '_cc(new|old)\\d*"?$' then 'DROP' else 'REINDEX' end,
    "name") "sql"
from indexes where not indisvalid and relkind = 'i'
  and not exists (select from pg_stat_progress_create_index where relid = indrelid)
""",
    "duplicate_index": """
select distinct on (a.name) a.name subject, format('%s, covered by %s', a.size, b.name) evidence,
  format('DROP INDEX CONCURRENTLY %s;', a.name) "sql", b.name replacement
from indexes a join indexes b using (indrelid, relam, expressions)
where a.is_optional and a.indisvalid and b.indisvalid and a.indexrelid <> b.indexrelid
  and starts_with(b.indkey::text || ' ', a.indkey::text || ' ')
  and starts_with(b.indclass::text || ' ', a.indclass::text || ' ')
  and starts_with(b.indoption::text || ' ', a.indoption::text || ' ')
  and starts_with(b.indcollation::text || ' ', a.indcollation::text || ' ')
  and case when a.indnatts = b.indnatts then not b.is_optional or a.indexrelid > b.indexrelid
    else relam = (select oid from pg_am where amname = 'btree') end
order by a.name, b.indnatts desc, b.is_optional, b.indexrelid
""",
    "unindexed_foreign_key": """
select format('%s (%s)', conrelid::regclass, list) subject,
  format('each delete from %s scans about %s rows', confrelid::regclass, t.reltuples::bigint) evidence,
  format('CREATE INDEX CONCURRENTLY ON %s (%s);', conrelid::regclass, list) "sql"
from pg_constraint join tables t on t.oid = conrelid, lateral (
  select string_agg(quote_ident(attname), ', ' order by array_position(conkey, attnum)) list
  from pg_attribute where attrelid = conrelid and attnum = any (conkey)) columns
where contype = 'f' and t.relkind = 'r' and t.reltuples >= 1000 and not exists (
  select from indexes where indrelid = conrelid and indisvalid and keys[1:cardinality(conkey)] <@ conkey
    and (indpred is null or indpred::text ~ '^.NULLTEST .*:nulltesttype 1'))
""",
    "vacuum": """
select relid::regclass::text subject,
  format('%s dead rows; last vacuum: %s', n_dead_tup,
    coalesce(date_trunc('second', greatest(last_vacuum, last_autovacuum))::text, 'not recorded')) evidence,
  format('VACUUM (ANALYZE) %s;', relid::regclass) "sql"
from pg_stat_user_tables join tables t on t.oid = relid where n_dead_tup > 10000 + 0.3 * greatest(n_live_tup, reltuples)
""",
    # A row needs 28 bytes besides its values, and an entry of a B-tree 12.
    "bloat": """
select subject, "sql", format('%s, of which about %s %% is free space', pg_size_pretty(relpages * 8192::bigint),
  round(100 - 100 * needed / relpages)) evidence
from (
  select t.oid::regclass::text subject, relpages,
    format('VACUUM FULL %s; -- blocks all access to the table', t.oid::regclass) "sql",
    reltuples * (32 + (select sum(stawidth * (1 - stanullfrac)) from pg_statistic
      where starelid = t.oid and not stainherit))
      / 81.68 / coalesce(substring(reloptions::text from 'fillfactor=(\\d+)')::int, 100) needed
  from tables t where relpages >= 1280
  union all
  select "name", relpages, format('REINDEX INDEX CONCURRENTLY %s;', "name"),
    reltuples * (16 + (select sum(stawidth) from pg_statistic
      where starelid = indrelid and staattnum = any (indkey) and not stainherit)) / 7300
  from indexes where relpages >= 1280 and indisvalid and indexprs is null
    and relam = (select oid from pg_am where amname = 'btree')
) sizes where needed between 0 and relpages * 0.4
""",
}
