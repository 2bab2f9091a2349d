"""The read-only checks that precede an import."""

import dataclasses
import shlex

from hacluster_node.host_agent.process import AgentError, Json

from .capabilities import has_locale
from .catalog import (
    Contents,
    DatabaseProperties,
    Relation,
    abbreviate,
    names_where,
    referenced_roles,
)
from .collations import check_collation_versions, read_collations
from .database import Session, SqlError
from .findings import Findings
from .object_kinds import ObjectAssessment, Route
from .omissions import check_omissions
from .roles import check_attributes, check_memberships, check_superuser_objects
from .servers import Source
from .settings import check_database_settings, check_server_settings, read_defaults
from .staging import Staging

OLDEST_VERSION = 12
# These extensions do not survive a plain restore into a database with a temporary name.
UNSUPPORTED_EXTENSIONS = {
    "timescaledb": "follow TimescaleDB's own migration procedure",
    "pg_cron": "pass --exclude-extension pg_cron --exclude-schema cron, and schedule the jobs again afterwards",
}
UNREADABLE_LARGE_OBJECTS = """
select count(*) from pg_largeobject_metadata
where current_setting('is_superuser') = 'off' and current_setting('lo_compat_privileges') = 'off' and not exists (
    select from aclexplode(coalesce(lomacl, acldefault('L', lomowner)))
    where privilege_type = 'SELECT' and (grantee = 0 or pg_has_role(grantee, 'usage')))
"""
LOCK_TABLE_SIZE = """
select current_setting('max_locks_per_transaction')::int
    * (current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int)
"""


@dataclasses.dataclass
class Report(Findings):
    source: str
    source_version: int
    database: str
    bytes: int = 0
    tables: int = 0


def check_behavior(
    findings: Findings, source: Source, session: Session, staging: Staging, contents: Contents, *, is_replicated: bool
) -> None:
    """Finds the differences that a comparison of rows does not show."""
    record, admin, needed = staging.record, staging.cluster.admin, referenced_roles(session)
    check_memberships(findings, session, admin, needed)
    check_attributes(findings, session, admin, needed, record.excluded_schemas)
    check_server_settings(findings, source, staging)
    check_omissions(findings, session, record, is_replicated=is_replicated)
    route = Route("replicate" if is_replicated else "dump", admin.version, record.id)
    ObjectAssessment(findings, session, route).check_database(contents)


def review_before_cutover(source: Source, session: Session, staging: Staging, contents: Contents) -> list[str]:
    """Returns the differences in behavior as warnings. Either server can have changed since the copy."""
    findings = Findings()
    check_behavior(findings, source, session, staging, contents, is_replicated=True)
    check_database_settings(findings, session, staging)
    for error in findings.errors:
        if error["check"] == "unsupported":
            raise AgentError(error["message"], error["hint"])
    return findings.as_lines()


class Assessment:
    """Collects all obstacles to an import in `report`, and completes the import's record."""

    def __init__(self, source: Source, session: Session, staging: Staging) -> None:
        self.source, self.session, self.staging = source, session, staging
        self.record, self.admin = staging.record, staging.cluster.admin
        if not OLDEST_VERSION <= session.version <= self.admin.version:
            raise AgentError(
                f"cannot import from PostgreSQL {session.version}",
                f"the source must run a version from {OLDEST_VERSION} to the cluster's version, {self.admin.version}",
            )
        self.contents = Contents.read(session, self.record.excluded_schemas)
        self.report = Report(source.description, session.version, self.record.database)
        self.report.tables = len(self.contents.tables)
        self.error, self.warn = self.report.error, self.report.warn
        self.collations = read_collations(session)
        self.properties = self.choose_properties()

    def names_where(self, relations: list[Relation], condition: str) -> str:
        return names_where(self.session, relations, condition)

    def choose_properties(self) -> DatabaseProperties:
        """Returns the properties of the cluster's empty database if it exists, and otherwise those of the source."""
        original = DatabaseProperties.read(self.session, self.session.value("select current_database()"))
        assert original is not None
        chosen = DatabaseProperties.read(self.admin, self.record.database) or original
        self.record.connection_limit, self.record.comment = chosen.connection_limit, original.comment
        is_kept = chosen.describe_locale() == original.describe_locale()
        check_collation_versions(self.report, self.session, self.admin, original if is_kept else None)
        if not is_kept:
            self.warn(
                "locale",
                f"the locale changes from {original.describe_locale()} to {chosen.describe_locale()}",
                "text may sort differently; the import keeps the locale of the cluster's empty database",
            )
        return chosen

    def check_destination(self) -> None:
        name = self.record.database
        if name in ("postgres", "template0", "template1") or not 0 < len(name.encode()) <= 63:
            hint = "pass --into NAME, with a name of 1 to 63 bytes that is not a system database"
            return self.error("destination", f'cannot import into a database named "{name}"', hint)
        if any(other.record.database == name for other in Staging.all(self.staging.cluster)):
            hint = f"see `hacluster import status`, or run `hacluster import abort {shlex.quote(name)}`"
            return self.error("destination", f"an import into {name} is unfinished", hint)
        try:
            self.staging.check_destination()
        except SqlError:
            raise
        except AgentError as error:
            self.error("destination", str(error), error.hints[0])

    def check_members(self, members: dict[str, Json]) -> None:
        """Checks the free space, locales and extensions of each member, because any member can become primary."""
        stored = [relation.oid for relation in self.contents.relations]
        size = "select coalesce(sum(pg_total_relation_size(oid)), 0)::bigint from pg_class where oid = any(%s::oid[])"
        self.report.bytes = self.session.value(f"{size} or oid = 'pg_largeobject'::regclass", stored)
        wal_limit = self.admin.value("select pg_size_bytes(current_setting('max_wal_size'))")
        needed = self.report.bytes + min(self.report.bytes, wal_limit)
        if short := [host for host, member in members.items() if member["free_bytes"] < needed]:
            message = f"the data and its WAL need {needed >> 20} MiB, which is not free on {abbreviate(short)}"
            self.error("disk_space", message, "enlarge the file system of the data directory")
        locales = {self.properties.locale["lc_collate"], self.properties.locale["lc_ctype"]}
        required = locales.union(*(collation.locales for collation in self.collations))
        defaults = read_defaults(self.session, self.source.database)
        formats = {value for (_, key), value in defaults.items() if key.startswith("lc_") and value}
        for locale in sorted(required | formats):
            if lacking := [host for host, member in members.items() if not has_locale(member, locale)]:
                # A running server does not find a locale that locale-gen adds to the archive.
                hint = f'declare any database with `locale = "{locale}"`, and run `hacluster apply`'
                report = self.error if locale in required else self.warn
                report("locale", f"the locale {locale} is not installed on {abbreviate(lacking)}", hint)
        extensions = "select extname, extversion from pg_extension where extname <> all(%s) order by 1"
        versions: dict[str, str] = dict(self.admin.query("select name, default_version from pg_available_extensions"))
        for name, version in self.session.query(extensions, self.record.excluded_extensions):
            if name in UNSUPPORTED_EXTENSIONS:
                self.error("extension", f"the extension {name} cannot be imported", UNSUPPORTED_EXTENSIONS[name])
            elif lacking := [host for host, member in members.items() if name not in member["extensions"]]:
                hint = f"add it to `extensions` in [[postgres.database]] and apply, or pass --exclude-extension {name}"
                self.error("extension", f"the extension {name} is not installed on {abbreviate(lacking)}", hint)
            elif versions.get(name) != version:
                message = f"the extension {name} changes from version {version} to {versions.get(name)}"
                self.warn("extension", message, "check the extension's release notes")

    def check_exclusions(self) -> None:
        for kind, names, query in (
            ("schema", self.record.excluded_schemas, "select nspname from pg_namespace"),
            ("extension", self.record.excluded_extensions, "select extname from pg_extension"),
        ):
            for name in sorted(set(names) - set(self.session.column(query))):
                self.error("exclusion", f"the source has no {kind} {name}", f"correct --exclude-{kind}")
        if self.record.excluded_extensions and self.admin.version < 17:
            message = "--exclude-extension requires PostgreSQL 17 or later in the cluster"
            self.error("exclusion", message, "upgrade the cluster, or drop the extension on the source")

    def check_access(self) -> None:
        condition = "not (has_table_privilege(oid, 'select') and has_schema_privilege(relnamespace, 'usage'))"
        if names := self.names_where(self.contents.relations, f"relkind <> 'm' and {condition}"):
            hint = "connect as the owner, grant pg_read_all_data to the user, or pass --exclude-schema"
            self.error("privileges", f"the source user cannot read {names}", hint)
        if count := self.session.value(UNREADABLE_LARGE_OBJECTS):
            message = f"the source user cannot read {count} of the large objects"
            self.error("privileges", message, "grant the owners' roles to the user")
        if names := self.names_where(self.contents.tables, "row_security_active(oid)"):
            message = f"row-level security can hide rows of {names} from the source user"
            self.error("row_security", message, "connect as a user with BYPASSRLS")

    def check_roles(self) -> None:
        needed, existing = referenced_roles(self.session), self.admin.column("select rolname from pg_roles")
        self.record.created_roles = [role for role in needed if role not in existing]
        if self.record.created_roles:
            self.warn(
                "roles",
                f"these roles will be created without the right to log in: {abbreviate(self.record.created_roles)}",
                "declare the users of your applications in [[postgres.user]], and run `hacluster apply`",
            )
        check_superuser_objects(self.report, self.session, self.admin)

    def check_lock_tables(self, is_replicated: bool) -> None:
        """Warns if pg_dump or a new subscription, which lock all tables at once, leave few locks for other clients."""
        subscribed = self.contents.logged_tables if is_replicated else []
        for session, count in ((self.session, len(self.contents.relations)), (self.admin, len(subscribed))):
            if count > (size := session.value(LOCK_TABLE_SIZE)) // 2:
                message = f"the import takes {count} of the {size} locks that the {session.title} provides"
                self.warn("locks", message, f"raise max_locks_per_transaction on the {session.title}")

    def check_idle(self) -> None:
        clients = self.session.value(
            """select count(*) from pg_stat_activity
            where datname = current_database() and usesysid is not null and pid <> pg_backend_pid()"""
        )
        if clients:
            message = f"the source has other sessions ({clients}), and their writes from now on will not be copied"
            self.warn("clients", message, "stop the applications first, or use `hacluster import replicate`")

    def check_replication_server(self) -> None:
        value = self.session.value
        if value("select pg_is_in_recovery()"):
            self.error("standby", "the source is a standby", "use the address of its primary")
        if (level := value("show wal_level")) != "logical":
            hint = "set wal_level = logical on the source and restart it, or use `hacluster import dump`"
            self.error("wal_level", f"wal_level is {level} on the source", hint)
        if value("select current_setting('max_replication_slots')::int - count(*) < 2 from pg_replication_slots"):
            self.error("slots", "the source has fewer than two free replication slots", "raise max_replication_slots")
        try:
            self.source.connect(is_replication=True).connection.close()
        except SqlError as error:
            hint = "give the source user the REPLICATION attribute or your provider's replication role"
            self.error("replication", str(error), hint)
        if not value("select pg_has_role(datdba, 'usage') from pg_database where datname = current_database()"):
            self.error("ownership", "the source user does not own the database", "grant the owner's role to the user")
        self.record.maintenance_database = self.source.find_maintenance_database(self.session) or ""
        if not self.record.maintenance_database:
            message = "the cutover needs a second database on the source server, and the user cannot connect to any"
            self.error("maintenance_database", message, "allow the user to connect to the database postgres")

    def check_replicated_objects(self) -> None:
        tables = self.contents.logged_tables
        if names := self.names_where(tables, "not pg_has_role(relowner, 'usage')"):
            self.error("ownership", f"the source user does not own {names}", "grant the owners' roles to the user")

    def run(self, members: dict[str, Json], is_replicated: bool) -> Report:
        self.check_destination()
        self.check_exclusions()
        self.check_members(members)
        self.check_access()
        self.check_roles()
        self.check_lock_tables(is_replicated)
        check_behavior(self.report, self.source, self.session, self.staging, self.contents, is_replicated=is_replicated)
        if is_replicated:
            self.check_replication_server()
            self.check_replicated_objects()
        else:
            self.check_idle()
        return self.report
