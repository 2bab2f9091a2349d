with own as (
    select name, setting, current_setting(name) as value from pg_settings
    where (sourcefile not like '%/postgresql.base.conf' or source = 'command line')
        and (setting is distinct from boot_val or name in ('max_wal_senders', 'max_replication_slots'))
), roles as (
    select * from pg_authid where rolname !~ '^pg_' and rolname not in ('postgres', 'replicator', 'rewind_user')
)
select jsonb_build_object(
    'leads', not pg_is_in_recovery(),
    'version', current_setting('server_version_num')::int / 10000,
    'data', current_setting('data_directory'),
    'port', current_setting('port')::int,
    'max_connections', current_setting('max_connections')::int,
    'parameters', (select json_object_agg(name, value) from own),
    'users', (select coalesce(json_agg(json_build_object(
        'name', rolname, 'login', rolcanlogin, 'connection_limit', rolconnlimit,
        'may', array_remove(array[case when rolsuper then 'superuser' end, case when rolcreatedb then 'createdb' end,
            case when rolcreaterole then 'createrole' end, case when rolreplication then 'replication' end], null),
        'md5', coalesce(rolpassword like 'md5%', false),
        'member_of', (select coalesce(json_agg(distinct g.rolname), '[]') from pg_auth_members m
            join pg_roles g on g.oid = m.roleid where m.member = roles.oid)) order by rolname), '[]') from roles),
    'databases', (select coalesce(json_agg(json_build_object(
        'name', datname, 'owner', pg_get_userbyid(datdba)) order by datname), '[]')
        from pg_database where not datistemplate and datname <> 'postgres'),
    'rules', (select coalesce(json_agg(json_build_object(
        'type', type, 'databases', database, 'users', user_name, 'address', address, 'netmask', netmask,
        'method', auth_method, 'options', options) order by line_number), '[]')
        from pg_hba_file_rules where error is null))
