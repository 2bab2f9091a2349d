# Tells what a Patroni that somebody else set up runs here, as one line of JSON; nothing where
# there is none.
import json

SQL = """
with own as (
    select name, setting, current_setting(name) as value from pg_settings
    where (sourcefile like '%/postgresql.conf' or source = 'command line')
        and (setting is distinct from boot_val or name in ('max_wal_senders', 'max_replication_slots'))
), roles as (
    select * from pg_authid where rolname !~ '^pg_' and rolname not in ('postgres', 'replicator', 'rewind_user')
)
select json_build_object(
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
        'method', auth_method) order by line_number), '[]')
        from pg_hba_file_rules where error is null))
"""


path, found = running()
if not path or is_ours(found):
    sys.exit()
said = json.loads(sql(SQL, found["postgresql"]["listen"].rsplit(":", 1)[1]))
try:
    with open(f"{said['data']}/patroni.dynamic.json") as file:
        dynamic = json.load(file)
    said["synchronous"] = bool(dynamic.get("synchronous_mode"))
    said["quorum"] = str(dynamic.get("synchronous_mode")).lower() == "quorum"
    said["strict"] = str(dynamic.get("synchronous_mode_strict")).lower() in ("true", "on", "yes", "1")
    said["standbys"] = int(dynamic.get("synchronous_node_count") or 1)
except OSError:
    pass
print(json.dumps({**said, "scope": found["scope"]}))
