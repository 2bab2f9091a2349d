"""Advances a standby to single records of a transaction."""

import time
from collections.abc import Callable
from contextlib import closing
from typing import Any

import psycopg2

from hacluster_node.host_agent.process import AgentError, Progress, sleep
from hacluster_node.postgres.client import query
from hacluster_node.postgres.wal import format_lsn, parse_lsn
from hacluster_node.postgres.wal_source import WalFeed, WalSource

from .transactions import Record, Transaction

START_SECONDS = 10


def recovery_target(transaction: Transaction) -> dict[str, str]:
    """The end of the commit record is not known exactly, so the standby itself must stop there."""
    return {"recovery_target_lsn": format_lsn(transaction.commit.start), "recovery_target_action": "pause"}


class Stepper:
    def __init__(
        self, feed: WalFeed, wal: WalSource, connect: Callable[[], Any], check: Callable[[], None], progress: Progress
    ) -> None:
        """`check` raises an error if the standby has failed."""
        self.feed, self.wal, self.connect, self.check, self.progress = feed, wal, connect, check, progress

    def __call__(self, record: Record, length: int) -> None:
        # Page headers make a record longer than its length.
        until = min(record.start + 2 * length + 64, self.wal.end) if length else record.start
        replayed = record.start if length else record.previous
        fed_at = None
        while True:
            if self.feed.supply(self.wal, until):
                fed_at = fed_at or time.monotonic()
            if fed_at or self.feed.cut == until:
                try:
                    with closing(self.connect()) as session:
                        if parse_lsn(query(session, "select pg_last_wal_replay_lsn()")[0][0]) > replayed:
                            return
                except psycopg2.OperationalError:
                    pass
            if fed_at and time.monotonic() > fed_at + START_SECONDS:
                raise AgentError(f"the temporary instance cannot be read at {format_lsn(record.start)}")
            self.check()
            self.progress(self.feed.describe(self.wal, until))
            sleep(0.02)
