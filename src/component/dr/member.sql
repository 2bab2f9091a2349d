-- The WAL position of a member, and the state of its replication to and from other regions.
with wal as (
    select max(left(name, 8) collate "C") as timeline,
        case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
            else pg_current_wal_flush_lsn() end as lsn
    from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'
)
select jsonb_build_object(
    'system_id', (select system_identifier::text from pg_control_system()),
    'is_writable', not pg_is_in_recovery(),
    'is_streaming', exists (select from pg_stat_wal_receiver where status = 'streaming'),
    'timeline', ('x' || timeline)::bit(32)::bigint,
    'lsn', lsn - '0/0',
    'history', array(
        select jsonb_build_array(fields[1]::bigint, fields[2]::pg_lsn - '0/0')
        from regexp_matches(pg_read_file('pg_wal/' || timeline || '.history', 0, 1048576, true), '^(\d+)\t(\S+)', 'gn') as fields
    ),
    'unreplayed_bytes', case when pg_is_in_recovery() then greatest(lsn - pg_last_wal_replay_lsn(), 0) else 0 end,
    'last_commit', case when pg_is_in_recovery()
        then to_char(pg_last_xact_replay_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') end,
    'slots', (
        select coalesce(jsonb_object_agg(slot_name, jsonb_build_object(
            'is_streaming', active,
            'lag_bytes', case when restart_lsn is not null then greatest(lsn - restart_lsn, 0) end,
            'lag_seconds', extract(epoch from flush_lag)
        )), '{}')
        from pg_replication_slots left join pg_stat_replication on pid = active_pid
    )
) from wal
