"""The logical replication of all databases from the live server to the spare one."""

import hashlib
import json

from psycopg2.extensions import make_dsn

from hacluster_node.common import write_durably
from hacluster_node.host_agent.process import AgentError, Progress, wait_until
from hacluster_node.import_agent.catalog import Contents, abbreviate
from hacluster_node.import_agent.database import SESSION_SETTINGS, Session, identifier, literal
from hacluster_node.import_agent.live_comparison import LiveComparison
from hacluster_node.import_agent.subscription import Subscription
from hacluster_node.pgbackrest.instance import SOCKETS

from .definitions import ALL_KINDS, PREFIX, SERVER_DEFINITIONS, database_definitions
from .server import UNIT, Server
from .state import WORK

COPY_SLOT = f"{PREFIX}copy"
RESTART_HINT = "`hacluster upgrade --discard` removes the copy, which is no longer usable"
PASSWORDS = "select rolname, rolpassword from pg_authid"


def link_name(publisher: int, database: str) -> str:
    """The version tells the two directions apart, because both servers use the same port in turn."""
    return f"{PREFIX}{publisher}_{hashlib.sha256(database.encode()).hexdigest()[:8]}"


class DatabaseLink(Subscription):
    worker_hint = f"see `journalctl -u {UNIT}` on the primary"
    restart_hint = RESTART_HINT

    def __init__(self, publisher: Server, subscriber: Server, database: str) -> None:
        self.publisher, self.subscriber, self.database = publisher, subscriber, database
        self.name = link_name(publisher.version, database)
        self.source = publisher.connect(database)
        self.contents = Contents.read(self.source, [], with_extensions=True)

    @property
    def admin(self) -> Session:
        return self.subscriber.admin

    def connect_source(self) -> Session:
        return self.publisher.connect(self.database)

    def connect_target(self) -> Session:
        return self.subscriber.connect(self.database)

    def publish(self) -> None:
        # With FOR ALL TABLES, a later table without a key would reject the application's updates.
        members = ", ".join(f"only {table.name}" for table in self.contents.logged_tables)
        self.clean_source(self.source)
        self.source.query(f"create publication {self.name} for table {members}")

    def create_slot(self) -> str:
        return str(self.source.value("select lsn from pg_create_logical_replication_slot(%s, 'pgoutput')", self.name))

    def subscribe(self, start: str | None = None) -> None:
        """Applies the changes that were committed from the LSN `start` on, or else all that the slot has."""
        conninfo = make_dsn(host=SOCKETS, port=self.publisher.port, dbname=self.database, options="-c role=none")
        options = "create_slot = false, copy_data = false, enabled = false, streaming = off"
        options += ", run_as_owner = true" if self.subscriber.version >= 16 else ""
        if not self.is_subscribed():
            with self.connect_target() as target:
                publisher = f"connection {literal(conninfo)} publication {self.name}"
                target.query(f"create subscription {self.name} {publisher} with ({options})")
        if start:
            advance = "select pg_replication_origin_advance('pg_' || oid, %s) from pg_subscription where subname = %s"
            self.admin.query(advance, start, self.name)
        self.set_enabled(True)

    def is_subscribed(self) -> bool:
        return bool(self.admin.value("select count(*) from pg_subscription where subname = %s", self.name))


class Link:
    """A database without tables has no subscription, but its definitions are watched like the others."""

    def __init__(self, publisher: Server, subscriber: Server) -> None:
        self.publisher, self.subscriber = publisher, subscriber
        self.databases = [DatabaseLink(publisher, subscriber, name) for name in publisher.databases()]
        self.replicated = [link for link in self.databases if link.contents.logged_tables]

    def _definition_queries(self, has_all_kinds: bool) -> list[tuple[Session, str]]:
        return [(self.publisher.admin, SERVER_DEFINITIONS)] + [
            (link.source, database_definitions(self.publisher.version, link.name, has_all_kinds))
            for link in self.databases
        ]

    def read_definitions(self, has_all_kinds: bool = True) -> dict[str, str]:
        """Returns hashes of the publisher's objects whose changes are not replicated."""
        queries = self._definition_queries(has_all_kinds)
        return {name: digest for session, query in queries for name, digest in session.query(query)}

    def save_queries(self, definitions: dict[str, str]) -> None:
        """Lets `status` repeat `require_unchanged` without this agent."""
        queries = self._definition_queries(ALL_KINDS in definitions)
        record = {
            "queries": [(session.connection.info.dbname, [SESSION_SETTINGS, query]) for session, query in queries],
            "slots": [link.name for link in self.replicated],
        }
        write_durably(WORK / f"queries-{self.publisher.version}.json", json.dumps(record))

    def require_unchanged(self, definitions: dict[str, str]) -> None:
        current = self.read_definitions(ALL_KINDS in definitions)
        if changed := sorted({name for name, _ in definitions.items() ^ current.items()}):
            version = self.subscriber.version
            raise AgentError(f"PostgreSQL {version} lacks the later changes to {abbreviate(changed)}", RESTART_HINT)

    def resume(self) -> None:
        for link in self.replicated:
            link.lag(link.source)
            link.subscribe()

    def copy_passwords(self) -> None:
        copied: dict[str, str | None] = dict(self.subscriber.admin.query(PASSWORDS))
        for role, verifier in self.publisher.admin.query(PASSWORDS):
            if copied.get(role, verifier) != verifier:
                password = literal(verifier) if verifier else "null"
                self.subscriber.admin.query(f"alter role {identifier(role)} password {password}")

    def compare(self, progress: Progress) -> int:
        """Compares all tables while the applications keep running, and returns their number."""
        for link in self.replicated:
            LiveComparison(link, link.source, progress).compare(link.contents.logged_tables)
        return sum(len(link.contents.logged_tables) for link in self.replicated)

    def wait_for_small_lag(self, progress: Progress) -> None:
        for link in self.replicated:
            LiveComparison(link, link.source, progress).wait_for_small_lag()

    def close(self) -> None:
        for link in self.databases:
            link.source.connection.close()


def remove_publications(server: Server) -> None:
    """Drops the slots and publications of all online upgrades."""
    slots = f"from pg_replication_slots where starts_with(slot_name, '{PREFIX}')"
    server.admin.query(f"select pg_terminate_backend(active_pid) {slots}")
    wait_until(lambda: not server.admin.value(f"select count(*) {slots} and active"), 10)
    server.admin.query(f"select pg_drop_replication_slot(slot_name) {slots}")
    if not server.admin.value("select pg_is_in_recovery()"):
        for database in server.databases():
            with server.connect(database) as session:
                for name in session.column("select pubname from pg_publication where starts_with(pubname, %s)", PREFIX):
                    session.query(f"drop publication {name}")


def remove_subscriptions(server: Server) -> None:
    for name, database in server.admin.query(
        "select subname, datname from pg_subscription join pg_database d on d.oid = subdbid"
        " where starts_with(subname, %s)",
        PREFIX,
    ):
        with server.connect(database) as session:
            for change in ("disable", "set (slot_name = none)"):
                session.query(f"alter subscription {name} {change}")
            session.query(f"drop subscription {name}")
