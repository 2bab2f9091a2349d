"""Compares a subscriber with its publisher while the applications keep writing."""

import time

from hacluster_node.host_agent.process import AgentError, Json, Progress, sleep

from .catalog import Relation
from .comparison import Comparison
from .database import Session, SqlError
from .subscription import Subscription

CATCH_UP_SECONDS = 300
LOCK_NOT_AVAILABLE = "55P03"


class LiveComparison:
    def __init__(self, subscription: Subscription, source: Session, progress: Progress) -> None:
        self.subscription, self.source, self.progress = subscription, source, progress

    def wait_for_small_lag(self) -> None:
        last_active = started = time.monotonic()
        while not self.subscription.catch_up(self.source, 1):
            self.progress(f"catching up, {self.subscription.lag(self.source)['lag_bytes'] >> 20} MiB behind")
            if self.subscription.has_worker():
                last_active = time.monotonic()
            if time.monotonic() - last_active > 30:
                raise AgentError("the subscription is not running", self.subscription.worker_hint)
            if time.monotonic() - started > CATCH_UP_SECONDS:
                raise AgentError(
                    f"replication did not catch up within {CATCH_UP_SECONDS} s", self.subscription.worker_hint
                )

    def compare(self, tables: list[Relation]) -> list[Json]:
        """Compares all replicated tables while the applications keep running."""
        connect = self.subscription.connect_source
        with connect() as reader, connect() as locker, self.subscription.connect_target() as target:
            # Autovacuum gives up its lock after one second.
            locker.query("set lock_timeout = '2s'")
            comparison = Comparison(reader, target)
            for number, table in enumerate(tables, 1):
                self.progress(f"comparing {table.name}, table {number} of {len(tables)}")
                with reader.read_transaction(), target.read_transaction():
                    self.take_matching_snapshots(table, locker, reader, target)
                    comparison.compare_table(table)
            return comparison.require_equal(self.subscription.restart_hint)

    def take_matching_snapshots(self, table: Relation, locker: Session, *readers: Session) -> None:
        """Blocks the writers of one table until replication has caught up, and takes each reader's snapshot."""
        for _ in range(5):
            self.wait_for_small_lag()
            try:
                with locker.read_transaction():
                    locker.query(f"lock table only {table.name} in share mode")
                    if self.subscription.catch_up(self.source, 2):
                        for reader in readers:
                            reader.query(f"select from only {table.name} limit 0")
                        return
            except SqlError as error:
                if error.code != LOCK_NOT_AVAILABLE:
                    raise
            sleep(2)
        raise AgentError(
            f"cannot compare {table.name}: a long transaction or a vacuum is using the table on the source",
            "run the command again when that work has finished",
        )
