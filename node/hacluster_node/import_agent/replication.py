"""The publication and the slot on the source, and the subscription in the staging database."""

import contextlib
import shlex
from collections.abc import Iterator

from .catalog import Relation
from .database import Session, identifier, literal
from .servers import Source
from .staging import Staging
from .subscription import Subscription

WORKER_HINT = "`hacluster import status` shows the lag and the last replication error"
# The subscription parses values as text, so the imported defaults of the database must not apply to it.
WORKER_SETTINGS = {"lc_monetary": "C", "array_nulls": "on", "xmloption": "content", "role": "none"}


class Replication(Subscription):
    def __init__(self, source: Source, staging: Staging) -> None:
        self.source, self.staging = source, staging
        self.name, self.worker_hint = staging.record.id, WORKER_HINT
        self.restart_hint = f"run `hacluster import abort {shlex.quote(staging.record.database)}`, and import again"

    @classmethod
    def find(cls, staging: Staging) -> "Replication | None":
        conninfo = staging.cluster.admin.value(
            """select subconninfo from pg_subscription join pg_database d on d.oid = subdbid
            where subname = %s and datname = %s""",
            staging.record.id,
            staging.name,
        )
        return cls(Source(conninfo), staging) if conninfo else None

    @property
    def admin(self) -> Session:
        return self.staging.cluster.admin

    def connect_source(self) -> Session:
        return self.source.connect()

    def connect_target(self) -> Session:
        return self.staging.connect()

    def connect_for_maintenance(self) -> Session:
        return self.source.connect_to(self.staging.record.maintenance_database)

    def _replace_subscription(self, options: str) -> None:
        with self.staging.connect() as target:
            target.query(
                f"drop subscription if exists {self.name}; create subscription {self.name} "
                f"connection {literal(self.source.conninfo)} publication {self.name} with ({options})"
            )

    @contextlib.contextmanager
    def start(self, session: Session, tables: list[Relation]) -> Iterator[str]:
        """Yields a snapshot for the initial copy, and then replicates all changes since that snapshot.

        The slot is temporary during the copy, so the source drops it even if this host loses power.
        """
        # An inactive subscription stores the credentials that an abort needs to drop the publication.
        self._replace_subscription("connect = false, slot_name = none")
        # FOR ALL TABLES would require a superuser.
        members = ", ".join(f"only {table.name}" for table in tables)
        session.query(f"create publication {self.name} {'for table' if tables else ''} {members}")
        with self.source.connect(is_replication=True) as sender:
            sender.query("set lock_timeout = '10min'")
            create = f"CREATE_REPLICATION_SLOT {self.name}_copy TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT"
            yield sender.query(create)[0][2]
            session.query("select pg_copy_logical_replication_slot(%s, %s, false)", f"{self.name}_copy", self.name)
        for key, value in WORKER_SETTINGS.items():
            self.admin.query(f"alter role current_user in database {self.name} set {key} = {literal(value)}")
        # Without streaming, transactions are applied one at a time, which `catch_up` relies on.
        options = "create_slot = false, copy_data = false, streaming = off"
        # By default, PostgreSQL 16 applies changes as the table's owner, which fails under forced row security.
        self._replace_subscription(options + (", run_as_owner = true" if self.admin.version >= 16 else ""))
        self.staging.enter_phase("replicating")

    def reopen_statement(self) -> str:
        return f"ALTER DATABASE {identifier(self.source.database)} ALLOW_CONNECTIONS true"

    def reopen_source(self) -> None:
        with self.connect_for_maintenance() as session:
            session.query(self.reopen_statement())

    def manual_cleanup(self) -> str:
        statements = [f"SELECT pg_drop_replication_slot('{self.name}')", f"DROP PUBLICATION {self.name}"]
        return "; ".join([self.reopen_statement()] * (self.staging.record.phase == "cutover") + statements)
