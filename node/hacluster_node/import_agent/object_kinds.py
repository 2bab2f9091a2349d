"""Sorts each kind of object into kept, rebuilt afterwards (a warning) or refused (an error), for every method.

The kinds are PostgreSQL's catalogs and relation kinds. One that this module does not list is refused.
"""

import dataclasses
from typing import Literal

from .catalog import FIRST_USER_OID, Contents, abbreviate, has_large_objects, names_where
from .database import Session
from .findings import Findings
from .replicability import check_functions, check_keys, check_triggers

# Every method keeps the objects of these catalogs. An import has its own checks of roles and settings.
KEPT = """aggregate am amop amproc attrdef attribute auth_members authid cast collation constraint conversion
db_role_setting default_acl depend description enum event_trigger foreign_data_wrapper foreign_server foreign_table
index inherits init_privs language namespace opclass operator opfamily partitioned_table pltemplate policy proc range
rewrite seclabel sequence shdepend shdescription shseclabel statistic_ext transform trigger ts_config ts_config_map
ts_dict ts_parser ts_template type user_mapping"""
# Every method ends with ANALYZE.
REBUILT = "statistic statistic_ext_data"
# The result depends on the method.
ASSESSED = """class database extension largeobject largeobject_metadata parameter_acl publication
publication_namespace publication_rel replication_origin subscription subscription_rel tablespace"""
CATALOGS = [f"pg_{name}" for name in f"{KEPT} {REBUILT} {ASSESSED}".split()]
RELATION_KINDS = "riStvmcfpI"

# A provider's server can have catalogs with only its own rows. A user's objects have an owner or other dependencies.
UNKNOWN_KINDS = f"""
select 'the catalog ' || relname from pg_class
where relnamespace = 'pg_catalog'::regnamespace and relkind = 'r' and oid < {FIRST_USER_OID} and relname <> all(%s)
    and (%s and pg_relation_size(oid) > 0 or oid in (
        select classid from pg_depend where objid >= {FIRST_USER_OID} union select classid from pg_shdepend))
union select 'the relation ' || oid::regclass from pg_class where strpos(%s, relkind::text) = 0 order by 1
"""
THIS_DATABASE = "(select oid from pg_database where datname = current_database())"
PUBLICATIONS = "select pubname from pg_publication"
SUBSCRIPTIONS = f"select subname from pg_subscription where subdbid = {THIS_DATABASE}"
SLOTS = "select slot_name from pg_replication_slots where database = current_database() and not temporary"
TABLESPACES = "select spcname from pg_tablespace where spcname !~ '^pg_'"
USED_TABLESPACES = f"""{TABLESPACES} and oid in (
    select reltablespace from pg_class union select dattablespace from pg_database where oid = {THIS_DATABASE})"""
ORIGINS = "select roname from pg_replication_origin where roname !~ '^pg_'"
CLOSED_DATABASES = "select datname from pg_database where not datallowconn and datname <> 'template0'"
SYSTEM_SETTINGS = "select name from pg_file_settings where sourcefile ~ '/postgresql.auto.conf$'"
# pg_upgrade keeps logical slots and the state of subscriptions only if the old server has this version or later.
KEEPS_REPLICATION = 17
SUBSCRIPTION_STEPS = (
    "stop the publisher's writes, wait until they have arrived, and run DROP SUBSCRIPTION; "
    "after the upgrade, run CREATE SUBSCRIPTION ... WITH (copy_data = false)"
)
SLOT_STEPS = (
    "stop the writes, let the consumer catch up and stop it, remove the [[postgres.slot]] and apply with the running "
    "version, or else run pg_drop_replication_slot; declare the slot again after the upgrade"
)


@dataclasses.dataclass
class Route:
    """The way in which a database reaches another server. "offline" is pg_upgrade, with or without links."""

    method: Literal["dump", "replicate", "offline", "online"]
    target_version: int
    # The prefix of the slots, publications and subscriptions that the method creates itself.
    prefix: str
    has_replicas: bool = True
    # The logical slots that Patroni does not drop while their consumer is disconnected.
    permanent_slots: list[str] = dataclasses.field(default_factory=list)

    @property
    def is_upgrade(self) -> bool:
        return self.method in ("offline", "online")


class ObjectAssessment:
    def __init__(self, findings: Findings, session: Session, route: Route) -> None:
        self.findings, self.session, self.route = findings, session, route

    def names(self, query: str, *values: object) -> str:
        found = self.session.column(query, *values)
        return abbreviate(sorted(name for name in found if not name.startswith(self.route.prefix)))

    def refuse(self, noun: str, names: str, steps: str) -> None:
        if names:
            self.findings.error("unsupported", f"this method cannot keep these {noun}: {names}", steps)

    def rebuild(self, check: str, message: str, names: str, steps: str) -> None:
        if names:
            self.findings.warn(check, f"{message}: {names}", steps)

    def check_server(self) -> None:
        """Assesses the objects of an upgrade that belong to no database."""
        if self.route.method == "online" or self.route.has_replicas:
            steps = "run ALTER TABLE, INDEX or DATABASE ... SET TABLESPACE pg_default, and then DROP TABLESPACE"
            self.refuse("tablespaces", self.names(TABLESPACES), steps)
        steps = "note their positions in pg_replication_origin_status, drop them, and create them after the upgrade"
        self.refuse("replication origins", self.names(ORIGINS), steps)
        steps = "run ALTER DATABASE ... ALLOW_CONNECTIONS true"
        self.refuse("databases that refuse connections", self.names(CLOSED_DATABASES), steps)
        message = "these settings of ALTER SYSTEM are not kept"
        self.rebuild("settings", message, self.names(SYSTEM_SETTINGS), "set them in [postgres.parameters]")

    def check_database(self, contents: Contents) -> None:
        unknown = self.names(UNKNOWN_KINDS, CATALOGS, self.route.is_upgrade, RELATION_KINDS)
        self.refuse("objects of an unknown kind", unknown, "update hacluster, or drop them and create them afterwards")
        if self.route.is_upgrade:
            self._check_upgraded_replication()
        else:
            self._check_imported_objects()
        message = "these unlogged tables are emptied by every upgrade, switchover and failover"
        if self.route.method == "replicate":
            message = "unlogged tables are copied once, and their later changes are lost"
        unlogged = names_where(self.session, contents.tables, "relpersistence = 'u'")
        self.rebuild("unlogged", message, unlogged, "to keep the rows of such a table, run ALTER TABLE ... SET LOGGED")
        if self.route.method in ("replicate", "online"):
            self._check_replicated_rows(contents)

    def _check_imported_objects(self) -> None:
        steps = "create those that you need in the cluster, and declare each slot in [[postgres.slot]]"
        for noun, query in (
            ("publication", PUBLICATIONS),
            ("subscription", SUBSCRIPTIONS),
            ("replication slot", SLOTS),
        ):
            names = self.names(query)
            self.rebuild("replication_objects", "these objects are not imported", names and f"{noun} {names}", steps)
        steps = "the objects in them move to the default tablespace"
        self.rebuild("tablespaces", "these tablespaces are not imported", self.names(USED_TABLESPACES), steps)
        if self.session.value("select has_table_privilege(to_regclass('pg_parameter_acl'), 'select')"):
            message, names = (
                "the privileges on these parameters are not imported",
                "select parname from pg_parameter_acl",
            )
            self.rebuild("settings", message, self.names(names), "run GRANT SET ON PARAMETER in the cluster")

    def _check_upgraded_replication(self) -> None:
        can_keep = KEEPS_REPLICATION <= self.session.version < self.route.target_version
        if self.route.method == "online" or not can_keep:
            alternative = "; or use `hacluster upgrade --link`" if can_keep else ""
            self.refuse("subscriptions", self.names(SUBSCRIPTIONS), SUBSCRIPTION_STEPS + alternative)
            self.refuse("logical replication slots", self.names(SLOTS), SLOT_STEPS + alternative)
            return
        undeclared = self.names(f"{SLOTS} and slot_name <> all(%s)", self.route.permanent_slots)
        steps = "declare each in [[postgres.slot]], and apply that with the running version"
        self.refuse("undeclared replication slots", undeclared, steps)
        message = "pg_upgrade fails if these slots, which have no consumer now, hold changes when the server stops"
        self.rebuild("slots", message, self.names(f"{SLOTS} and not active"), "start their consumers first")

    def _check_replicated_rows(self, contents: Contents) -> None:
        findings, session, route, tables = self.findings, self.session, self.route, contents.logged_tables
        other_method = "hacluster upgrade --link" if route.is_upgrade else "hacluster import dump"
        is_rollback = route.target_version < session.version
        alternative = f"stay on PostgreSQL {session.version}" if is_rollback else f"use `{other_method}`"
        if route.is_upgrade and session.value("select count(*) from pg_extension where extname = 'timescaledb'"):
            return findings.error("unsupported", "TimescaleDB creates tables that are not replicated", alternative)
        # After an online upgrade, the new version publishes its tables too.
        publisher = max(session.version, route.target_version) if route.is_upgrade else session.version
        check_keys(findings, session, tables, publisher, alternative)
        check_triggers(findings, session, tables, alternative)
        check_functions(findings, session, tables)
        if has_large_objects(session):
            findings.error("large_objects", "large objects cannot be replicated", alternative)
        views = names_where(session, contents.relations, "relkind = 'm'")
        message = "these materialized views keep their contents from the time of the copy"
        self.rebuild("materialized_views", message, views, "run REFRESH MATERIALIZED VIEW after the switch")
