"""Proves that the copy still equals the source when the source is closed.

A table is compared at one moment while the applications keep running. That result holds until the source is
closed only if all later writes are replicated, and if no schema change alters rows without writing them.
"""

from hacluster_node.host_agent.process import AgentError

from .catalog import FIRST_USER_OID, Contents, abbreviate
from .database import Session
from .replication import Replication
from .subscription import Subscription

# One transaction creates the publication and all its members, so a row with another xmin was written later.
MEMBERS = """
select prrelid, r.xmin = p.xmin from pg_publication p join pg_publication_rel r on prpubid = p.oid where pubname = %s
"""
SUBSCRIBED = """
select srrelid::regclass::text from pg_subscription_rel join pg_subscription s on s.oid = srsubid
where subname = %s and srsubstate = 'r'
"""
# A change of a column, a name or the publication can affect rows even if it is reverted, so xmin is part of
# these versions. The xmin of pg_class is not, because TRUNCATE and VACUUM FULL change it.
SCHEMA_VERSIONS = f"""
with schemas as (
    select * from pg_namespace
    where nspname !~ '^pg_' and nspname <> 'information_schema' and nspname <> all(%s)
), relations as (
    select * from pg_class where relnamespace in (select oid from schemas)
), parts (relation, version) as (
    select oid, row(oid, relowner, relacl, reloptions, relpersistence, relreplident, relrowsecurity,
        relforcerowsecurity, relpartbound)::text from relations
    union all select attrelid, row(attnum, xmin)::text from pg_attribute where attnum > 0
    union all select typrelid, xmin::text from pg_type
    union all select prrelid, row(r.oid, r.xmin, p.xmin)::text
        from pg_publication_rel r join pg_publication p on p.oid = prpubid where pubname = %s
    union all select conrelid, oid::text || conname || convalidated from pg_constraint
    union all select adrelid, oid::text from pg_attrdef
    union all select inhrelid, t::text from pg_inherits t
    union all select seqrelid, t::text from pg_sequence t
    union all select tgrelid, t::text from pg_trigger t
    union all select polrelid, t::text from pg_policy t
    union all select ev_class, t::text from pg_rewrite t where oid >= {FIRST_USER_OID}
), objects (name, version) as (
    select oid::regclass::text, version from (
        select relation, sum(hashtextextended(version, 0))::text as version from parts group by 1
    ) p join relations on oid = relation
    union all select 'schemas', t::text from schemas t
    union all select 'functions', t::text from pg_proc t where pronamespace in (select oid from schemas)
    union all select 'types', t::text from pg_type t
        where typnamespace in (select oid from schemas) and typrelid = 0 and typelem = 0
    union all select 'types', row(oid, xmin)::text from pg_enum
    union all select 'types', t::text from pg_constraint t where contypid <> 0
    union all select 'extensions', t::text from pg_extension t
    union all select 'default privileges', t::text from pg_default_acl t
    union all select 'event triggers', t::text from pg_event_trigger t
    union all select 'foreign servers', t::text from pg_foreign_server t
    union all select 'user mappings', t::text from pg_user_mappings t
    union all select 'comments', t::text from pg_description t where objoid >= {FIRST_USER_OID}
    union all select 'objects of type ' || classid::regclass, objid::text from pg_depend
        where refclassid = 'pg_namespace'::regclass and refobjid in (select oid from schemas)
            and classid not in ('pg_class'::regclass, 'pg_proc'::regclass, 'pg_type'::regclass)
)
select name, sum(hashtextextended(version, 0)) from objects group by 1
"""


def require_replicated(replication: Subscription, source: Session, contents: Contents) -> None:
    """Fails unless every logged table has been in the publication and the subscription since the copy."""
    is_original: dict[int, bool] = dict(source.query(MEMBERS, replication.name))
    with replication.connect_target() as target:
        subscribed = set(target.column(SUBSCRIBED, replication.name))
    tables, hint = contents.logged_tables, replication.restart_hint
    if missing := [table.name for table in tables if table.oid not in is_original]:
        cause = "were created, rebuilt, set to LOGGED or removed from the publication after the copy"
        raise AgentError(f"these tables are not replicated, because they {cause}: {abbreviate(missing)}", hint)
    if altered := [table.name for table in tables if not is_original[table.oid]]:
        cause = f"the publication {replication.name} was altered"
        raise AgentError(f"these tables may have missed changes, because {cause}: {abbreviate(altered)}", hint)
    if ignored := [table.name for table in tables if table.name not in subscribed]:
        cause = "they were renamed or the subscription lacks them"
        raise AgentError(f"these tables are not replicated, because {cause}: {abbreviate(ignored)}", hint)


class SchemaWatch:
    """Detects schema changes through an open session, because pg_dump cannot connect to a closed database."""

    def __init__(self, replication: Replication, source: Session) -> None:
        self.replication, self.source = replication, source
        self.initial = self._read_versions()

    def _read_versions(self) -> set[tuple[str, int]]:
        excluded = self.replication.staging.record.excluded_schemas
        return set(self.source.query(SCHEMA_VERSIONS, excluded, self.replication.name))

    def require_unchanged(self) -> None:
        if changed := sorted({name for name, _ in self.initial ^ self._read_versions()}):
            raise AgentError(
                f"the source's schema has changed during the cutover: {abbreviate(changed)}",
                "stop the job that changes the schema, and run the cutover again",
            )
