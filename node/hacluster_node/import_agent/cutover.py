"""Moves the writes from the source to the cluster.

At no time do both databases accept clients. The source is closed first, and it is reopened only if
the staging database is known not to have been published.
"""

import contextlib
import time

from hacluster_node.host_agent.process import AgentError, Progress, shielded, wait_until

from .catalog import Contents, abbreviate, has_large_objects
from .coverage import SchemaWatch, require_replicated
from .database import Session, identifier
from .live_comparison import CATCH_UP_SECONDS, LiveComparison
from .replication import WORKER_HINT, Replication
from .staging import Staging
from .transfer import copy_sequences, schema_digest

# The longest wait for each of the two steps that block writers: disconnecting them, and applying the last changes.
PAUSE_STEP_SECONDS = 4
# Autovacuum workers have no user, and WAL senders do not write.
CLIENTS = """
from pg_stat_activity a join pg_roles r on r.oid = a.usesysid
where datname = current_database() and pid <> pg_backend_pid() and pid not in (select pid from pg_stat_replication)
"""
PROTECTED_USERS = f"""
select distinct rolname {CLIENTS} and current_setting('is_superuser') = 'off'
    and (rolsuper or not (pg_has_role(r.oid, 'usage') or pg_has_role('pg_signal_backend', 'usage')))
"""
# A client that is still logging in holds this lock before it appears in pg_stat_activity.
STARTING_CLIENTS = """
select count(*) from pg_locks join pg_database d on classid = d.tableoid and objid = d.oid
where datname = current_database() and locktype = 'object'
"""


class Cutover:
    def __init__(self, replication: Replication, source: Session, progress: Progress) -> None:
        self.replication, self.staging, self.source, self.progress = replication, replication.staging, source, progress
        # The watch starts first, so that it covers every later check and comparison.
        self.schema = SchemaWatch(replication, source)
        self.contents = Contents.read(source, self.staging.record.excluded_schemas)
        self.comparison = LiveComparison(replication, source, progress)

    def check(self) -> None:
        """Fails if the cutover cannot succeed, and otherwise waits until the lag is small."""
        self.progress("checking the source")
        self.staging.check_destination()
        self.check_unreplicated_changes()
        if schema_digest(self.replication.source, self.staging) != self.staging.record.schema_digest:
            raise AgentError("the source's schema has changed since the copy", self.replication.restart_hint)
        if users := self.source.column(PROTECTED_USERS):
            raise AgentError(
                f"the source user cannot disconnect the sessions of {abbreviate(users)}",
                "close these sessions, or grant pg_signal_backend to the source user if they are not superusers",
            )
        self.comparison.wait_for_small_lag()

    def check_unreplicated_changes(self) -> None:
        """Fails if the source has changed in a way that replication omits. The last call follows its closing."""
        self.schema.require_unchanged()
        require_replicated(self.replication, self.source, self.contents)
        if has_large_objects(self.source):
            raise AgentError("the source now has large objects, which are not replicated", "import with a dump instead")

    def switch(self) -> float:
        """Closes the source and publishes the copy. Returns the seconds for which neither accepted clients."""
        self.progress("waiting for the cluster's replicas")
        if not self.staging.wait_for_replicas(CATCH_UP_SECONDS):
            raise AgentError("the cluster's replicas have not received the copy yet", "see `hacluster status`")
        self.check()
        with self.replication.connect_for_maintenance() as maintenance, shielded():
            self.staging.enter_phase("cutover")
            started, may_be_published = time.monotonic(), False
            try:
                database = identifier(self.replication.source.database)
                maintenance.query(f"alter database {database} allow_connections false")
                self.drain_source()
                may_be_published = True
                self.staging.publish()
            except AgentError as error:
                error.hints.append(self.roll_back(may_be_published))
                raise
            return time.monotonic() - started

    def drain_source(self) -> None:
        def disconnect_clients() -> bool:
            starting = self.source.value(STARTING_CLIENTS)
            return not self.source.query(f"select pg_terminate_backend(pid) {CLIENTS}") and not starting

        if not wait_until(disconnect_clients, PAUSE_STEP_SECONDS, 0.02):
            raise AgentError(f"the source's clients did not disconnect within {PAUSE_STEP_SECONDS} s")
        if prepared := self.source.column("select gid from pg_prepared_xacts where database = current_database()"):
            raise AgentError(
                f"the source has prepared transactions: {abbreviate(prepared)}", "commit or roll them back"
            )
        if not self.replication.catch_up(self.source, PAUSE_STEP_SECONDS):
            raise AgentError(f"the last changes did not arrive within {PAUSE_STEP_SECONDS} s", WORKER_HINT)
        self.check_unreplicated_changes()
        with self.staging.connect() as target:
            copy_sequences(self.source, target, self.contents.sequences)
        self.replication.set_enabled(False)

    def roll_back(self, may_be_published: bool) -> str:
        """Reopens the source if that is safe, and returns a description of the resulting state."""
        with contextlib.suppress(AgentError):
            if not may_be_published or any(
                one.name == self.staging.record.id for one in Staging.all(self.staging.cluster)
            ):
                self.replication.reopen_source()
                with contextlib.suppress(AgentError):
                    self.replication.set_enabled(True)
                    self.staging.enter_phase("replicating")
                return "the cutover was rolled back, and the source accepts clients again"
        return "the source may still be closed: run the cutover again as soon as both servers are available"
