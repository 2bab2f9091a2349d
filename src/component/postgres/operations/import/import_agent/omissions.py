"""Names the objects and rows that an import leaves behind."""

from .catalog import Contents, abbreviate, names_where
from .database import Session
from .findings import Findings
from .staging import Record

# This is the condition under which pg_user_mappings shows options. Without it, a dump has a mapping without options.
HIDDEN_MAPPINGS = """
select usename || ' on ' || m.srvname from pg_user_mappings m join pg_foreign_server s on s.oid = srvid
where not (current_setting('is_superuser') = 'on' or case umuser when 0 then pg_has_role(srvowner, 'usage')
    else usename = current_user and (pg_has_role(srvowner, 'usage') or has_server_privilege(srvid, 'usage')) end)
order by 1
"""
REPLICATION_OBJECTS = """
select kind || name from (
    select 'publication ' as kind, pubname as name from pg_publication
    union all select 'subscription ', subname from pg_subscription
        where subdbid = (select oid from pg_database where datname = current_database())
    union all select 'replication slot ', slot_name from pg_replication_slots
        where database = current_database() and not temporary
) o where name <> %s order by 1
"""
TABLESPACES = """
select spcname from pg_tablespace where spcname !~ '^pg_' and oid in (
    select reltablespace from pg_class union select dattablespace from pg_database where datname = current_database())
order by 1
"""
# A dump has only the rows of the tables and sequences that an extension marks as its configuration.
EXTENSION_TABLES = """
select c.oid::regclass::text, coalesce(c.oid = any(extconfig), false)
from pg_extension e join pg_depend on refclassid = e.tableoid and refobjid = e.oid and deptype = 'e'
    join pg_class c on c.tableoid = classid and c.oid = objid join pg_namespace n on n.oid = relnamespace
where extname <> all(%s) and nspname <> all(%s)
    and (c.oid = any(extconfig) or relkind = 'r' and pg_relation_size(c.oid) > 0)
order by 1
"""


def check_omissions(
    findings: Findings, source: Session, record: Record, contents: Contents, *, is_replicated: bool
) -> None:
    if names := abbreviate(source.column(HIDDEN_MAPPINGS)):
        findings.warn(
            "user_mappings",
            f"the source user cannot read the options of these user mappings, so the copy lacks them: {names}",
            "import as a superuser, or add the options in the cluster with ALTER USER MAPPING",
        )
    if names := abbreviate(source.column(REPLICATION_OBJECTS, record.id)):
        hint = "create those that you need in the cluster, and declare each slot in [[postgres.slot]]"
        findings.warn("replication_objects", f"these objects are not imported: {names}", hint)
    if names := abbreviate(source.column(TABLESPACES)):
        hint = "the objects in them move to the default tablespace"
        findings.warn("tablespaces", f"these tablespaces are not imported: {names}", hint)
    tables = source.query(EXTENSION_TABLES, record.excluded_extensions, record.excluded_schemas)
    if names := abbreviate([name for name, is_dumped in tables if not is_dumped]):
        message = f"these tables get only the rows that their extension creates: {names}"
        findings.warn("extension_tables", message, "copy any other rows yourself")
    unlogged = names_where(source, contents.tables, "relpersistence = 'u'")
    if not is_replicated:
        if unlogged:
            message = f"these unlogged tables are emptied by every switchover and failover: {unlogged}"
            findings.warn("unlogged", message, "to keep the rows of such a table, run ALTER TABLE ... SET LOGGED")
        return
    if names := abbreviate([name for name, is_dumped in tables if is_dumped]):
        message = f"the configuration tables of extensions are copied once, and their later changes are lost: {names}"
        findings.warn("extension_tables", message, "repeat such changes in the cluster after the cutover")
    if unlogged:
        message = f"unlogged tables are copied once, and their later changes are lost: {unlogged}"
        hint = "to replicate such a table, run ALTER TABLE ... SET LOGGED before the import"
        findings.warn("unlogged", message, hint)
    if names := names_where(source, contents.relations, "relkind = 'm'"):
        message = f"materialized views are refreshed only during the initial copy: {names}"
        findings.warn("materialized_views", message, "run REFRESH MATERIALIZED VIEW after the cutover")
