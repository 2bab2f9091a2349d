"""Finds the tables whose changes a subscription cannot apply, or would apply with other results."""

from .catalog import Relation, abbreviate, names_where
from .database import Session, SqlError
from .findings import Findings

UNDEFINED_FUNCTION = "42883"
# Without a usable primary key, the subscription finds a row by comparing all its columns.
COMPARED_COLUMNS = """
select c.oid::regclass::text, quote_ident(attname), atttypid, format_type(atttypid, null)
from pg_class c join pg_attribute on attrelid = c.oid and attnum > 0 and not attisdropped and attgenerated = ''
where c.oid = any(%s::oid[]) and has_schema_privilege(relnamespace, 'usage')
    and (relreplident = 'f' or pg_get_replica_identity_index(c.oid) is null)
    and not exists (select from pg_index where indrelid = c.oid and indisprimary and indimmediate)
order by 1, attnum
"""
# The source does not send generated columns. The subscription prefers the primary key to comparing all columns.
HAS_GENERATED_KEY = """
exists (select from pg_index join pg_attribute on attrelid = indrelid and attnum = any(indkey[0:indnkeyatts - 1])
    where indrelid = pg_class.oid and attgenerated <> '' and (indexrelid = pg_get_replica_identity_index(indrelid)
        or relreplident = 'f' and indisprimary and indimmediate))
"""
# A subscription fires only row-level triggers (bit 1) and TRUNCATE triggers (bit 32).
REPLICA_TRIGGERS = """
select quote_ident(tgname) || ' on ' || tgrelid::regclass from pg_trigger
where tgrelid = any(%s::oid[]) and tgenabled in ('A', 'R') and tgtype & 33 <> 0 order by 1
"""
HAS_GENERATED_IDENTITY = """
relreplident = 'f' and exists (
    select from pg_attribute where attrelid = pg_class.oid and attgenerated <> '' and not attisdropped)
"""
# The functions that run for each replicated row, and that look up names only then.
UNQUALIFIED_FUNCTIONS = """
select distinct p.oid::regprocedure::text from (
    select tableoid as class, oid as id, conrelid as relation from pg_constraint
    union all select c.tableoid, c.oid, attrelid from pg_constraint c join pg_attribute on atttypid = contypid
        where contypid <> 0
    union all select 'pg_class'::regclass, indexrelid, indrelid from pg_index
    union all select d.tableoid, d.oid, adrelid from pg_attrdef d
        join pg_attribute on (attrelid, attnum) = (adrelid, adnum) where attgenerated <> ''
) callers join pg_depend on (classid, objid) = (class, id)
    join pg_proc p on (p.tableoid, p.oid) = (refclassid, refobjid) join pg_language l on l.oid = prolang
where relation = any(%s::oid[]) and lanname not in ('c', 'internal') and prosrc <> ''
    and coalesce(proconfig::text, '') !~ 'search_path='
    and not exists (select from pg_depend where (classid, objid) = (p.tableoid, p.oid) and deptype = 'e')
order by 1
"""
KEY_HINT = "add a primary key that is not deferrable"


def has_equality(source: Session, table: str, column: str) -> bool:
    """Returns whether a column's type has an equality operator. DISTINCT and subscriptions use the same operator."""
    try:
        source.query(f"select distinct {column} from only {table} where false")
    except SqlError as error:
        # A missing privilege has its own check, and the server reports a missing operator first.
        return error.code != UNDEFINED_FUNCTION
    return True


def check_keys(findings: Findings, source: Session, tables: list[Relation], publisher: int, alternative: str) -> None:
    """`publisher` is the highest version that will publish the tables."""
    is_comparable: dict[int, bool] = {}
    incomparable: dict[str, str] = {}
    for table, column, type_oid, type_name in source.query(COMPARED_COLUMNS, [table.oid for table in tables]):
        if type_oid not in is_comparable:
            is_comparable[type_oid] = has_equality(source, table, column)
        if not is_comparable[type_oid]:
            incomparable.setdefault(table, f"{table} ({column} {type_name})")
    if names := abbreviate(list(incomparable.values())):
        findings.error(
            "replica_identity",
            f"these tables have no key, and a column type without equality rules out REPLICA IDENTITY FULL: {names}",
            f"{KEY_HINT}, or {alternative}",
        )
    # Publishing such a table would make the application's UPDATE and DELETE statements fail.
    others = [table for table in tables if table.name not in incomparable]
    if names := names_where(source, others, "relreplident <> 'f' and pg_get_replica_identity_index(oid) is null"):
        hint = f"{KEY_HINT}, or run ALTER TABLE ... REPLICA IDENTITY FULL"
        findings.error("replica_identity", f"these tables have no key for replication: {names}", hint)
    if names := names_where(source, tables, HAS_GENERATED_KEY):
        findings.error(
            "replica_identity",
            f"the key of these tables has a generated column, which is not replicated: {names}",
            f"choose another unique index with ALTER TABLE ... REPLICA IDENTITY USING INDEX, or {alternative}",
        )
    if publisher >= 18 and (names := names_where(source, tables, HAS_GENERATED_IDENTITY)):
        findings.error(
            "replica_identity",
            f"PostgreSQL {publisher} would reject updates of these tables with a generated column: {names}",
            f"{KEY_HINT} and run ALTER TABLE ... REPLICA IDENTITY DEFAULT, or {alternative}",
        )


def check_functions(findings: Findings, source: Session, tables: list[Relation]) -> None:
    if names := abbreviate(source.column(UNQUALIFIED_FUNCTIONS, [table.oid for table in tables])):
        message = (
            f"replication stops if these functions of constraints or indexes use a name without its schema: {names}"
        )
        findings.warn("search_path", message, "run ALTER FUNCTION ... SET search_path = public")


def check_triggers(findings: Findings, source: Session, tables: list[Relation], alternative: str) -> None:
    if names := abbreviate(source.column(REPLICA_TRIGGERS, [table.oid for table in tables])):
        findings.error(
            "triggers",
            f"these triggers also fire for replicated changes, so they can alter the copy: {names}",
            f"replace ENABLE ALWAYS with ENABLE and ENABLE REPLICA with DISABLE, or {alternative}",
        )
