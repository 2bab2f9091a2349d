"""Commits on new connections, and distinguishes a primary that hangs from one that is busy."""

import os
import re
import time
from collections import defaultdict
from contextlib import closing
from pathlib import Path
from threading import Thread
from typing import NamedTuple

import psutil
import psycopg2

from hacluster_node.common import Json
from hacluster_node.postgres.client import connect_as_superuser, query
from hacluster_node.postgres.wal_activity import WalActivity

TICK = 0.5
INTERVAL = 2
# With less space, a table cannot grow, although commits still fit into the current WAL segment.
MIN_FREE_BYTES = 1 << 17
# A full disk is unlike an overload, so it need not last as long as a hang.
FULL_HEAD_START = 4
DISK_FULL = "its data disk is full"
SESSION: Json = {
    "connect_timeout": 0,
    "application_name": "hacluster-commit-check",
    "options": "-c synchronous_commit=local -c pg_stat_statements.track=none -c log_statement=none",
}
# A transaction is flushed only if it has written WAL. A message needs no table.
COMMIT = """select pg_logical_emit_message(true, 'hacluster-commit-check', '') - '0/0',
    current_setting('synchronous_standby_names'),
    (select json_object_agg(application_name, coalesce(flush_lsn - '0/0', 0)) from pg_stat_replication
     where sync_state <> 'async'),
    extract(epoch from current_setting('wal_sender_timeout')::interval)::float
where not pg_is_in_recovery()"""
# Other checks report a server that is starting, stopping or full.
REFUSAL = re.compile("the database system|too many clients|connection slots|No such file|refused|terminating|closed")


class Commit(NamedTuple):
    lsn: int
    standby_names: str
    # The position of each synchronous standby.
    flushed: dict[str, int]
    sender_timeout: float = 0

    @property
    def required_standbys(self) -> int:
        count = re.match(r"(?:ANY )?(\d+) \(", self.standby_names)
        return int(count[1]) if count else int(bool(self.standby_names))

    def standbys_at(self, lsn: int) -> set[str]:
        return {name for name, flushed in self.flushed.items() if flushed >= lsn}


class Diagnosis(NamedTuple):
    failed_seconds: float
    # The part of that time that load cannot explain.
    hung_seconds: float
    reason: str


class Durations:
    """Adds up the ticks for which conditions have held. A pause of the whole machine does not add to them."""

    def __init__(self) -> None:
        self.seconds: dict[str, float] = defaultdict(float)
        self.values: dict[str, object] = {}

    def of(self, name: str, is_true: bool, is_excused: bool = False) -> float:
        """An excused tick neither adds to the duration nor ends it."""
        self.seconds[name] = self.seconds[name] + (0 if is_excused else TICK) if is_true else 0
        return self.seconds[name]

    def of_value(self, name: str, value: object) -> float:
        """Returns for how long the value has been the same, and not None."""
        before, self.values[name] = self.values.get(name), value
        return self.of(name, value is not None and value == before)


class Attempt(Thread):
    """Has no timeout, because an abandoned connection would leave its server process behind."""

    def __init__(self, config: Json) -> None:
        super().__init__(daemon=True)
        self.config, self.age, self.error = config, 0.0, ""
        self.is_connected = self.is_overtaken = False
        self.commit: Commit | None = None
        self.start()

    def run(self) -> None:
        try:
            with closing(connect_as_superuser(self.config, **SESSION)) as server:
                self.is_connected = True
                for lsn, names, flushed, sender_timeout in query(server, COMMIT):
                    self.commit = Commit(int(lsn), names, flushed or {}, sender_timeout)
        except psycopg2.Error as error:
            self.error = str(error).strip().partition("\n")[0]


class CommitProbe:
    """The attempts on one postmaster. Two can run at once, because a server process can hang alone."""

    def __init__(self, postmaster: psutil.Process, data: Path) -> None:
        self.postmaster, self.data = postmaster, data
        self.wal, self.durations = WalActivity(data), Durations()
        self.attempts: list[Attempt] = []
        self.started, self.error, self.is_fast = 0.0, "", False

    def advance(self, config: Json) -> Commit | None:
        """Returns the commit that has succeeded since the previous tick, if any."""
        commit = None
        for attempt in self.attempts.copy():
            attempt.age += TICK
            if attempt.is_alive():
                self.is_fast &= attempt.is_overtaken or attempt.age <= TICK
                continue
            self.attempts.remove(attempt)
            self.error = "" if REFUSAL.search(attempt.error) else attempt.error
            commit, self.is_fast = attempt.commit or commit, bool(attempt.commit) and attempt.age <= 2 * TICK
            for other in self.attempts:
                other.is_overtaken |= bool(attempt.commit) and other.age > attempt.age
        if len(self.attempts) < 2 and time.monotonic() - self.started > INTERVAL - TICK / 2:
            self.started = time.monotonic()
            self.attempts.append(Attempt(config))
        return commit

    def diagnose(self) -> Diagnosis:
        oldest = next((attempt for attempt in self.attempts if not attempt.is_overtaken), None)
        waited, space = oldest.age if oldest else 0, os.statvfs(self.data)
        full = self.durations.of("full", space.f_blocks > 0 and space.f_bavail * space.f_frsize < MIN_FREE_BYTES)
        errors = self.durations.of("error", bool(self.error))
        is_connecting = bool(oldest and waited and not oldest.is_connected)
        # A runnable postmaster waits for a CPU, or works through a queue of connections.
        is_busy = is_connecting and self.postmaster.status() == psutil.STATUS_RUNNING
        switches = self.postmaster.num_ctx_switches() if is_connecting and not is_busy else None
        idle = self.durations.of_value("idle", switches)
        silent = self.durations.of("silent", waited > 0 and not self.wal.has_advanced(), is_excused=is_busy)
        if full:
            return Diagnosis(full, full + FULL_HEAD_START, DISK_FULL)
        if idle > 1 and idle + TICK >= silent:
            return Diagnosis(waited, idle, "its postmaster accepts no connections")
        if silent > 1:
            return Diagnosis(waited, silent, "it writes no WAL")
        if waited > errors:
            return Diagnosis(waited, 0, "it is overloaded, or a lock blocks new connections")
        return Diagnosis(errors, 0, self.error)
