select format('%I.%s', current_database(), oid::regclass) as name from pg_class
where case when relpersistence = 'u' and relkind = 'r' and not pg_is_in_recovery()
    then query_to_xml(format('select 1 from only %s limit 1', oid::regclass), false, true, '')::text <> '' end
order by 1
