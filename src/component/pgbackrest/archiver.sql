-- Prints the timeline of this server and the state of its WAL archiving as JSON.
select json_build_object(
    'is_primary', not pg_is_in_recovery(),
    'system_id', (pg_control_system()).system_identifier::text,
    'timeline', timeline,
    'history', coalesce(pg_read_file('pg_wal/' || lpad(upper(to_hex(timeline)), 8, '0') || '.history', 0, 1000000, true), ''),
    'waiting', waiting,
    'is_failing', waiting > 0 and (
        coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false) or oldest < now() - interval '5 min'
    )
)
from pg_stat_archiver,
    (select count(*) as waiting, min(modification) as oldest from pg_ls_archive_statusdir() where name like '%.ready') as queue,
    (select case
        when pg_is_in_recovery() then greatest((select received_tli from pg_stat_wal_receiver), (pg_control_checkpoint()).timeline_id)
        else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int
    end as timeline) as own
