"""The staging database, and the record of the import that is stored in its comment.

The record is replicated with the database, so an import can be finished or aborted after a failover.
"""

import concurrent.futures
import contextlib
import dataclasses
import json
import re
from typing import Literal

from hacluster_node.host_agent.process import AgentError, wait_until

from .catalog import DatabaseProperties, find_user_object
from .database import Session, SqlError, identifier, literal
from .servers import Cluster

COMMENT_PREFIX = "hacluster import: "
# Ends the sessions in the databases that a given backend has locked for renaming.
DISCONNECT_CLIENTS = """
select pg_terminate_backend(pid) from pg_stat_activity where datid in (
    select objid from pg_locks where pid = %s and classid = 'pg_database'::regclass and mode = 'AccessExclusiveLock')
"""

Phase = Literal["copying", "replicating", "cutover", "cleanup"]


@dataclasses.dataclass
class Record:
    # The name of the staging database, and of the publication, the slot and the subscription.
    id: str
    database: str
    source: str
    excluded_schemas: list[str]
    excluded_extensions: list[str]
    created_roles: list[str] = dataclasses.field(default_factory=list)
    connection_limit: int = -1
    comment: str | None = None
    # The database on the source server from which the cutover closes the source database.
    maintenance_database: str = ""
    schema_digest: str = ""
    phase: Phase = "copying"
    # Whether the copy replaces a database that has data.
    is_replacing: bool = False


@dataclasses.dataclass
class Staging:
    cluster: Cluster
    record: Record

    @classmethod
    def all(cls, cluster: Cluster) -> "list[Staging]":
        rows = cluster.admin.query(
            """select datname, description from pg_database d
            join pg_shdescription on objoid = d.oid and classoid = d.tableoid
            where starts_with(description, %s) order by datname""",
            COMMENT_PREFIX,
        )
        found = []
        for name, comment in rows:
            # Any owner can comment on a database, so a record must be valid and describe its own database.
            with contextlib.suppress(ValueError, TypeError):
                staging = cls(cluster, Record(**json.loads(comment.removeprefix(COMMENT_PREFIX))))
                if re.fullmatch("hacluster_import_[0-9a-f]+", staging.record.id) and staging.name == name:
                    found.append(staging)
        return found

    @property
    def name(self) -> str:
        return self.record.database if self.record.phase == "cleanup" else self.record.id

    def connect(self) -> Session:
        return self.cluster.connect(self.name)

    def create(self, properties: DatabaseProperties) -> None:
        admin = self.cluster.admin
        for role in self.record.created_roles:
            admin.query(f"create role {identifier(role)} nologin")
        options = " ".join(
            f"{key} {literal(value)}"
            for key, value in properties.locale.items()
            if key != "locale_provider" or admin.version >= 15
        )
        owner = identifier(properties.owner)
        admin.query(f"create database {self.name} template template0 connection limit 0 owner {owner} {options}")
        self.enter_phase("copying")

    def enter_phase(self, phase: Phase, *statements: str) -> None:
        """Saves the record, in one transaction with `statements`."""
        comment = COMMENT_PREFIX + json.dumps(dataclasses.asdict(self.record) | {"phase": phase})
        self.cluster.admin.query(";".join([f"comment on database {self.name} is {literal(comment)}", *statements]))
        self.record.phase = phase

    def check_destination(self) -> bool:
        """Returns whether a database with the final name exists, and fails if it has data that must be kept."""
        name = self.record.database
        if not DatabaseProperties.read(self.cluster.admin, name):
            return False
        if self.record.is_replacing:
            return True
        with self.cluster.connect(name) as session:
            if found := find_user_object(session):
                raise AgentError(
                    f"the cluster's database {name} is not empty: it contains {found}",
                    "rename or drop that database, or start the import with --into NAME",
                )
        return True

    def publish(self) -> None:
        """Gives the staging database its final name and admits clients, in one transaction."""
        record, final = self.record, identifier(self.record.database)
        statements = [
            f"alter database {record.id} rename to {final}",
            f"alter database {final} connection limit {record.connection_limit:d}",
            # These defaults were set for the subscription.
            f"alter role current_user in database {final} reset all",
        ]
        if self.check_destination():
            statements.insert(0, f"alter database {final} rename to {record.id}_replaced")
        # A rename blocks new clients of its database, and then waits for the existing clients to leave.
        with self.cluster.connect("postgres") as other, concurrent.futures.ThreadPoolExecutor() as threads:
            renaming = threads.submit(self.enter_phase, "cleanup", *statements)
            while not concurrent.futures.wait([renaming], 0.05).done:
                other.query(DISCONNECT_CLIENTS, self.cluster.admin.connection.get_backend_pid())
            renaming.result()

    def wait_for_replicas(self, timeout: float) -> bool:
        """Waits until every connected replica has stored the WAL that exists now."""
        admin = self.cluster.admin
        position = admin.value("select pg_current_wal_flush_lsn()")
        lagging = "select count(*) from pg_stat_replication where usename = 'replicator' and flush_lsn < %s"
        return wait_until(lambda: not admin.value(lagging, position), timeout)

    def finish(self) -> list[str]:
        """Drops the database that the import replaced, removes the record, and returns warnings."""
        admin, replaced, warnings = self.cluster.admin, f"{self.record.id}_replaced", []
        if DatabaseProperties.read(admin, replaced):
            with self.cluster.connect(replaced) as session:
                found = find_user_object(session)
            if found and not self.record.is_replacing:
                warnings.append(f"the replaced database is kept as {replaced}, because a client created {found}")
            else:
                admin.query(f"drop database {replaced} with (force)")
        admin.query(f"comment on database {identifier(self.name)} is {literal(self.record.comment or '')}")
        return warnings

    def drop(self) -> None:
        self.cluster.admin.query(f"drop database if exists {self.record.id} with (force)")
        unused = "select rolname from pg_roles where rolname = any(%s) and not rolcanlogin"
        for role in self.cluster.admin.column(unused, self.record.created_roles):
            # PostgreSQL refuses to drop a role that another database has started to use.
            with contextlib.suppress(SqlError):
                self.cluster.admin.query(f"drop role {identifier(role)}")
