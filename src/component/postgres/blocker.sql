-- Describes the transaction that blocks a change, as soon as the change waits for it.
SET application_name = 'hacluster-watch';
DO $$ DECLARE blocker int; BEGIN
    WHILE blocker IS NULL AND (clock_timestamp() < now() + '1 s' OR FOUND) LOOP
        PERFORM pg_sleep(0.05), pg_stat_clear_snapshot();
        SELECT (pg_blocking_pids(pid))[1] INTO blocker FROM pg_stat_activity WHERE application_name = 'hacluster-apply';
    END LOOP;
    PERFORM set_config('hacluster.blocker', blocker::text, false);
END $$;
SELECT format('process %s of %s in %s: %s (%s since %s)', pid, coalesce(usename, backend_type), datname,
    regexp_replace(left(query, 80), '\s+', ' ', 'g'), state, date_trunc('second', xact_start))
FROM pg_stat_activity WHERE pid::text = current_setting('hacluster.blocker')
UNION ALL SELECT 'a prepared transaction; see pg_prepared_xacts' WHERE current_setting('hacluster.blocker') = '0';
