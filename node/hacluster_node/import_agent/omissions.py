"""Names the options and rows that a dump leaves behind."""

from .catalog import abbreviate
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
# A dump has only the rows of the tables and sequences that an extension marks as its configuration.
EXTENSION_TABLES = """
select c.oid::regclass::text, coalesce(c.oid = any(extconfig), false)
from pg_extension e join pg_depend on refclassid = e.tableoid and refobjid = e.oid and deptype = 'e'
    join pg_class c on c.tableoid = classid and c.oid = objid join pg_namespace n on n.oid = relnamespace
where extname <> all(%s) and nspname <> all(%s)
    and (c.oid = any(extconfig) or relkind = 'r' and pg_relation_size(c.oid) > 0)
order by 1
"""


def check_omissions(findings: Findings, source: Session, record: Record, *, is_replicated: bool) -> None:
    if names := abbreviate(source.column(HIDDEN_MAPPINGS)):
        findings.warn(
            "user_mappings",
            f"the source user cannot read the options of these user mappings, so the copy lacks them: {names}",
            "import as a superuser, or add the options in the cluster with ALTER USER MAPPING",
        )
    tables = source.query(EXTENSION_TABLES, record.excluded_extensions, record.excluded_schemas)
    if names := abbreviate([name for name, is_dumped in tables if not is_dumped]):
        message = f"these tables get only the rows that their extension creates: {names}"
        findings.warn("extension_tables", message, "copy any other rows yourself")
    if is_replicated and (names := abbreviate([name for name, is_dumped in tables if is_dumped])):
        message = f"the configuration tables of extensions are copied once, and their later changes are lost: {names}"
        findings.warn("extension_tables", message, "repeat such changes in the cluster after the cutover")
