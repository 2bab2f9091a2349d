"""Compares the roles of the source with those of the cluster. A dump contains no roles."""

from .catalog import FIRST_USER_OID, abbreviate
from .database import Session, identifier
from .findings import Findings

MEMBERSHIPS = "select distinct pg_get_userbyid(member), pg_get_userbyid(roleid) from pg_auth_members order by 1, 2"
# The attributes that differ from those of a new role, as options of ALTER ROLE.
ATTRIBUTES = """
select rolname, array_remove(array[
    case when rolsuper then 'SUPERUSER' end, case when rolbypassrls then 'BYPASSRLS' end,
    case when rolcanlogin then 'LOGIN' end, case when rolcreatedb then 'CREATEDB' end,
    case when rolcreaterole then 'CREATEROLE' end, case when rolreplication then 'REPLICATION' end,
    case when not rolinherit then 'NOINHERIT' end, 'CONNECTION LIMIT ' || nullif(rolconnlimit, -1),
    'VALID UNTIL ' || quote_literal(nullif(rolvaliduntil, 'infinity'))], null)
from pg_roles where rolname !~ '^pg_' order by 1
"""
# The objects that run with the privileges of their owner. A view is a relation with a rule.
DEFINER_OBJECTS = f"""
select pg_get_userbyid(owner), pg_describe_object(tableoid, oid, 0) from (
    select tableoid, oid, relowner as owner, relnamespace as schema from pg_class c
    where oid in (select ev_class from pg_rewrite) and not exists (
        select from pg_options_to_table(reloptions)
        where case option_name when 'security_invoker' then option_value::bool end)
    union all select tableoid, oid, proowner, pronamespace from pg_proc where prosecdef
) o where oid >= {FIRST_USER_OID} and schema in (select oid from pg_namespace where nspname <> all(%s))
    and not exists (select from pg_depend where classid = o.tableoid and objid = o.oid and deptype = 'e')
order by 1, 2
"""
# PostgreSQL lets only a superuser own these objects.
SUPERUSER_OBJECTS = """
select pg_get_userbyid(owner), pg_describe_object(tableoid, oid, 0) from (
    select tableoid, oid, evtowner as owner from pg_event_trigger
    union all select tableoid, oid, fdwowner from pg_foreign_data_wrapper
) o where not exists (select from pg_depend where classid = o.tableoid and objid = o.oid and deptype = 'e')
order by 1, 2
"""
UNRESTRICTED = ("SUPERUSER", "BYPASSRLS")


def check_memberships(findings: Findings, source: Session, cluster: Session, needed: list[str]) -> None:
    granted = set(cluster.query(MEMBERSHIPS))
    if missing := [
        f"{member} in {role}"
        for member, role in source.query(MEMBERSHIPS)
        if (member, role) not in granted and (role in needed or member in needed)
    ]:
        message = f"these role memberships are not imported: {abbreviate(missing)}"
        findings.warn("memberships", message, "declare those that you need with `member_of` in [[postgres.user]]")


def check_superuser_objects(findings: Findings, source: Session, cluster: Session) -> None:
    superusers = cluster.column("select rolname from pg_roles where rolsuper")
    if owned := [f"{name} ({owner})" for owner, name in source.query(SUPERUSER_OBJECTS) if owner not in superusers]:
        findings.error(
            "superuser_objects",
            f"these objects require an owner that is a superuser in the cluster: {abbreviate(owned)}",
            "declare each owner in [[postgres.user]] with `superuser = true`, and run `hacluster apply`",
        )


def check_attributes(
    findings: Findings, source: Session, cluster: Session, needed: list[str], excluded_schemas: list[str]
) -> None:
    """Names the attributes that roles lose, and the objects whose results depend on a changed attribute."""
    existing: dict[str, list[str]] = dict(cluster.query(ATTRIBUTES))
    objects: dict[str, list[str]] = {}
    for owner, name in source.query(DEFINER_OBJECTS, excluded_schemas):
        objects.setdefault(owner, []).append(name)
    losses: list[tuple[str, str]] = []
    for role, before in source.query(ATTRIBUTES):
        if role not in existing and role not in needed:
            continue
        # Another warning reports that a created role cannot log in.
        after = existing.get(role, ["LOGIN"])
        lost = [] if "SUPERUSER" in after else [attribute for attribute in before if attribute not in after]
        gained = [] if "SUPERUSER" in before else [one for one in UNRESTRICTED if one in after and one not in before]
        effect = f"so these objects can return other rows or fail: {abbreviate(objects.get(role, []))}"
        if role in objects and set(lost) & set(UNRESTRICTED):
            message = f"the role {role} loses {' '.join(lost)}, {effect}"
            findings.warn("role_attributes", message, restore_hint(role, " ".join(lost)))
        elif lost:
            losses.append((role, " ".join(lost)))
        if role in objects and gained:
            message = f"the role {role} has {gained[0]} only in the cluster, {effect}"
            findings.warn("role_attributes", message, "give these objects an owner without that attribute")
    if losses:
        message = f"these roles lose attributes: {abbreviate([f'{role} ({lost})' for role, lost in losses])}"
        findings.warn("role_attributes", message, restore_hint(*losses[0]))


def restore_hint(role: str, attributes: str) -> str:
    return (
        "declare the attributes that a role needs in [[postgres.user]]; for an attribute without a key there, or an "
        f"undeclared role, run this in the cluster after the copy: ALTER ROLE {identifier(role)} {attributes}"
    )
