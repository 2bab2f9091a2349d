"""A subscription with its slot and publication, which all have one name."""

import abc
import contextlib

from hacluster_node.host_agent.process import AgentError, Json, wait_until

from .database import Session, SqlError


class Subscription(abc.ABC):
    """Every `session` argument is in the publisher's database."""

    name: str
    # The next steps if the subscription has stopped, and if the copy is no longer usable.
    worker_hint: str
    restart_hint: str

    @property
    @abc.abstractmethod
    def admin(self) -> Session:
        """A session on the subscriber's server."""

    @abc.abstractmethod
    def connect_source(self) -> Session: ...

    @abc.abstractmethod
    def connect_target(self) -> Session: ...

    def catch_up(self, session: Session, timeout: float) -> bool:
        """Waits until every transaction that the source has committed so far is applied."""
        # The message changes no data. Its commit also flushes the WAL of earlier asynchronous commits.
        position = session.value("select pg_logical_emit_message(true, 'hacluster', '')")
        query = "select received_lsn >= %s from pg_stat_subscription where subname = %s"
        return wait_until(lambda: bool(self.admin.value(query, position, self.name)), timeout, 0.02)

    def has_worker(self) -> bool:
        return bool(self.admin.value("select pid from pg_stat_subscription where subname = %s", self.name))

    def set_enabled(self, is_enabled: bool) -> None:
        with self.connect_target() as target:
            target.query(f"alter subscription {self.name} {'enable' if is_enabled else 'disable'}")

    def lag(self, session: Session) -> Json:
        rows = session.query(
            """select greatest(pg_current_wal_lsn() - confirmed_flush_lsn, 0)::bigint,
                greatest(pg_current_wal_lsn() - restart_lsn, 0)::bigint
            from pg_replication_slots where slot_name = %s and restart_lsn is not null""",
            self.name,
        )
        if not rows:
            raise AgentError("the source has dropped or invalidated the replication slot", self.restart_hint)
        return {"lag_bytes": rows[0][0], "retained_wal_bytes": rows[0][1]}

    def drop_slots(self, session: Session) -> None:
        slots = f"from pg_replication_slots where slot_name in ('{self.name}', '{self.name}_copy')"

        def try_drop() -> bool:
            # A sender whose subscriber has crashed holds its slot until a timeout.
            session.query(f"select pg_terminate_backend(active_pid) {slots}")
            with contextlib.suppress(SqlError):
                session.query(f"select pg_drop_replication_slot(slot_name) {slots} and not active")
            return not session.value(f"select count(*) {slots}")

        if not wait_until(try_drop, 30):
            raise AgentError(f"cannot drop the replication slot {self.name} on the source")

    def clean_source(self, session: Session) -> None:
        self.drop_slots(session)
        session.query(f"drop publication if exists {self.name}")

    def drop_subscription(self) -> None:
        with self.connect_target() as target:
            for change in ("disable", "set (slot_name = none)"):
                target.query(f"alter subscription {self.name} {change}")
            target.query(f"drop subscription {self.name}")
