"""Ensures that no promotion or planned stop loses a commit that quorum commit has acknowledged.

Before a promotion, enough members must have stopped confirming the former primary's commits, and this member must
have all their WAL. It fetches that WAL itself, because Patroni keeps a member that declines out of elections for `ttl`.
docs/concepts/fast-failover.md explains the rule.
"""

from __future__ import annotations

import json
import os
import re
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from typing import TYPE_CHECKING, NamedTuple

from hacluster_node.common import Failure, Json, attempts
from hacluster_node.network import verifying_tls
from hacluster_node.postgres.client import connect_as_superuser, query, run_as_postgres

from .client import PATRONI_CA, request_patroni, wake_patroni
from .keys import FENCED_KEY, EtcdKey, PatroniKeys, SyncState, member_addresses, member_fields, own_name

if TYPE_CHECKING:
    from psycopg2.extensions import connection

# Names the member that `hacluster failover` promotes, whatever it lacks.
FORCED_KEY = "forced"
POLL_INTERVAL = 0.02
# The time for the members whose response the rule does not require.
OPTIONAL_SECONDS = 0.5
# The longest wait for a required member, or for the next WAL from one.
STALL_SECONDS = 10
FETCH_SECONDS = 60
REPLAY_SECONDS = 2

# pg_stat_wal_receiver omits a process that is still connecting.
UPSTREAM = """select 'host=' || %(address)s = any(string_to_array(current_setting('primary_conninfo'), ' ')),
    (select pid from pg_stat_activity left join pg_stat_wal_receiver using (pid)
     where backend_type = 'walreceiver' and sender_host is distinct from %(address)s)"""
# A standby has replayed all its own files once it has tried to stream.
POSITION = """select pg_is_in_recovery() and pg_last_wal_receive_lsn() is not null,
    (select left(max(name), 8) from pg_ls_dir('pg_wal') name where name ~ '^[0-9A-F]{24}$'),
    greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'"""
END_CONFLICTS = """select pg_terminate_backend(pid) from pg_stat_activity
where backend_type = 'client backend' and xact_start is not null and pid <> pg_backend_pid()
    and application_name <> 'Patroni heartbeat' and application_name <> 'Patroni restapi'
    and exists (select from pg_stat_activity where backend_type = 'startup'
                and (wait_event_type in ('Lock', 'BufferPin') or wait_event ~ '^RecoveryConflict'))"""
RECEIVER = "select pid from pg_stat_activity where backend_type = 'walreceiver'"
RESPONDS = """select pg_get_wal_replay_pause_state() = 'paused'
    or exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RestoreCommand')"""
FLUSHED = "select application_name, flush_lsn - '0/0' from pg_stat_replication where flush_lsn is not null"


class Position(NamedTuple):
    """The end of a member's WAL. A diverged member can have a higher LSN on an earlier timeline."""

    timeline: str
    lsn: int


def position_of(server: connection) -> tuple[bool, Position]:
    """Also returns whether the server is a standby that knows the end of its WAL."""
    is_known, timeline, lsn = query(server, POSITION)[0]
    return is_known, Position(timeline, int(lsn))


def end_process(server: connection, pid: int) -> None:
    """PostgreSQL has no function that signals a WAL receiver. A stopped process handles a signal once it continues."""
    run_as_postgres(server, f"kill -TERM {pid:d}; kill -CONT {pid:d}; true")


class Standby(Thread):
    """Polls the position of another member. With `must_detach`, it must first accept WAL only from this member."""

    def __init__(self, config: Json, address: str, must_detach: bool) -> None:
        super().__init__(daemon=True)
        self.config, self.address, self.must_detach = config, address, must_detach
        self.woken = 0.0
        self.position: Position | None = None
        self.problem = "does not respond"
        self.is_cancelled = Event()

    def is_detached(self, server: connection) -> bool:
        own_address = self.config["postgresql"]["connect_address"].split(":")[0]
        is_redirected, receiver = query(server, UPSTREAM, address=own_address)[0]
        # A member that has lost the election before it saw the winner would follow only at its next loop.
        if not is_redirected and time.monotonic() - self.woken > 1:
            self.woken = time.monotonic()
            wake_patroni(self.config, self.address)
        # Only the startup process replaces the receiver after a reload, and it may be waiting for a query.
        if is_redirected and receiver:
            end_process(server, receiver)
        return is_redirected and not receiver

    def poll(self, server: connection) -> Position | None:
        query(server, END_CONFLICTS)
        if not self.is_detached(server) and self.must_detach:
            self.problem = "has not detached from the former primary"
            return None
        self.problem = "is not a standby that has replayed its WAL"
        is_known, position = position_of(server)
        return position if is_known else None

    def run(self) -> None:
        import psycopg2

        while not self.position and not self.is_cancelled.is_set():
            try:
                with closing(connect_as_superuser(self.config, self.address)) as server:
                    while not (position := self.poll(server)) and not self.is_cancelled.wait(POLL_INTERVAL):
                        pass
                    self.position = position
            except psycopg2.Error as error:
                self.problem = f"does not respond: {' '.join(str(error).split())}"
                self.is_cancelled.wait(0.2)


@contextmanager
def streaming_from(config: Json, own: connection, address: str) -> Iterator[None]:
    """Overrides the upstream. If this program dies, Patroni removes the override when it next writes its settings."""
    login = dict(config["postgresql"]["authentication"]["replication"])
    login.update(user=login.pop("username"), host=address, port=own.info.port, application_name=config["name"])
    # PostgreSQL logs the value of the setting, so the password needs a file.
    with tempfile.NamedTemporaryFile("w", dir="/run/postgresql") as passfile:
        print("*:*:*:*:" + re.sub(r"[:\\]", r"\\\g<0>", login.pop("password")), file=passfile, flush=True)
        source = " ".join(f"{name}={value}" for name, value in (login | {"passfile": passfile.name}).items())
        try:
            query(own, "alter system set primary_slot_name = ''")
            query(own, "alter system set primary_conninfo = %(source)s", source=source)
            query(own, "select pg_reload_conf()")
            yield
        finally:
            for statement in ("alter system reset primary_conninfo", "alter system reset primary_slot_name"):
                query(own, statement)
            query(own, "select pg_reload_conf()")


def fetch_wal(config: Json, own: connection, source: Standby, wanted: Position) -> None:
    """Streams from a member until this one has its WAL, or makes no progress."""
    with streaming_from(config, own, source.address):
        position, advanced = position_of(own)[1], time.monotonic()
        for _ in attempts(FETCH_SECONDS, POLL_INTERVAL):
            query(own, END_CONFLICTS)
            if (now := position_of(own)[1]) != position:
                position, advanced = now, time.monotonic()
            if position >= wanted or time.monotonic() - advanced > STALL_SECONDS / 2:
                return


def is_replaying(own: connection) -> bool:
    """Returns whether the startup process responds, after ending the queries and the receiver that it may wait for."""
    for (receiver,) in query(own, RECEIVER):
        end_process(own, receiver)
    try:
        for _ in attempts(REPLAY_SECONDS, POLL_INTERVAL):
            # A startup process that switches between sources of WAL can miss a single request.
            query(own, "select pg_wal_replay_pause()")
            query(own, END_CONFLICTS)
            if query(own, RESPONDS)[0][0]:
                return True
        return False
    finally:
        query(own, "select pg_wal_replay_resume()")


class Successor:
    """This member, while it holds the leader lock and is not yet promoted."""

    def __init__(self, config: Json, etcd: PatroniKeys, keys: dict[str, EtcdKey], own: connection) -> None:
        self.config, self.etcd, self.keys, self.own = config, etcd, keys, own
        self.name, self.states = config["name"], etcd.sync_states(keys)
        self.former = self.states[0].leader
        role = member_fields(keys).get(self.former, {}).get("role")
        self.is_former_stopped = role == "demoted" and keys[FENCED_KEY].value != self.former
        self.standbys: dict[str, Standby] = {}
        self.fetched: set[str] = set()

    def poll_standbys(self, keys: dict[str, EtcdKey]) -> None:
        for name, address in member_addresses(keys).items():
            if name != self.name and name not in self.standbys:
                self.standbys[name] = Standby(self.config, address, not self.is_former_stopped)
                self.standbys[name].start()

    def close(self) -> None:
        for standby in self.standbys.values():
            standby.is_cancelled.set()

    def positions(self) -> dict[str, Position]:
        return {name: position for name, one in self.standbys.items() if (position := one.position)}

    def contained_members(self) -> set[str]:
        """Fetches what this member lacks, and returns the members whose whole WAL it then has."""
        positions = self.positions()
        for name, position in sorted(positions.items(), key=lambda item: item[1], reverse=True):
            if name not in self.fetched and position > position_of(self.own)[1]:
                print(f"fetching the WAL that only {name} has", flush=True)
                self.fetched.add(name)
                fetch_wal(self.config, self.own, self.standbys[name], position)
        own = position_of(self.own)[1]
        return {self.name} | {name for name, position in positions.items() if position <= own}

    def await_commits(self) -> set[str]:
        began = listed = time.monotonic()
        for _ in attempts(STALL_SECONDS, POLL_INTERVAL):
            # A member that boots gets its key only now.
            if time.monotonic() - listed > 1:
                listed = time.monotonic()
                self.poll_standbys(self.etcd.get_all())
            is_complete = self.standbys.keys() - self.positions().keys() <= {self.former}
            members = self.contained_members()
            missing = [state for state in self.states if not state.is_covered_by(members)]
            if not missing and (is_complete or time.monotonic() - began > OPTIONAL_SECONDS):
                return members
        if not missing:
            return members
        names = sorted({name for state in missing for name in state.voters or [state.leader]} - members)
        raise Failure(f"it may lack acknowledged commits: {'; '.join(map(self.describe, names))}")

    def describe(self, name: str) -> str:
        standby = self.standbys.get(name)
        return f"{name} {'is not running' if not standby else 'has more WAL' if standby.position else standby.problem}"

    def require_replay(self) -> None:
        if is_replaying(self.own):
            return
        # Patroni elects no member that is behind this one.
        if any(position < position_of(self.own)[1] for position in self.positions().values()):
            pid_file = Path(self.config["postgresql"]["data_dir"], "postmaster.pid")
            os.kill(int(pid_file.read_text().split()[0]), signal.SIGQUIT)
        raise Failure("its replay is stuck")

    def stop_waiting_for_voters(self, members: set[str]) -> None:
        """Patroni keeps the voters for `loop_wait` after it has claimed /sync, to let them reconnect. None is left."""
        if members == {self.name} == self.states[0].voters and not self.is_former_stopped:
            claimed = json.dumps({"leader": self.name, "quorum": 0, "sync_standby": self.former})
            self.etcd.commit({"sync": self.keys["sync"].revision}, self.etcd.put("sync", claimed))


def require_lock(name: str, keys: dict[str, EtcdKey]) -> None:
    # A fenced primary keeps its lease. After a partition, Patroni's outdated cache can still show its lock.
    if keys["leader"].value != name:
        raise Failure("this member no longer holds the leader lock")


def gather_commits(config: Json, etcd: PatroniKeys) -> None:
    """Raises Failure unless this member has every commit that the former primary has acknowledged, or ever can."""
    keys = etcd.get_all()
    name = own_name(config, keys)
    config = config | {"name": name}
    require_lock(name, keys)
    if keys[FORCED_KEY].value == name:
        etcd.commit({}, etcd.delete(FORCED_KEY))
        return
    is_region_promoted = member_fields(keys).get(name, {}).get("role") == "standby_leader"
    if is_region_promoted or SyncState.parse(keys["sync"]).leader in ("", name):
        return
    with closing(connect_as_superuser(config)) as own, closing(Successor(config, etcd, keys, own)) as successor:
        successor.poll_standbys(keys)
        successor.require_replay()
        members = successor.await_commits()
    successor.stop_waiting_for_voters(members)
    print(f"this member has every acknowledged commit, with the WAL of {', '.join(sorted(members))}", flush=True)


def lagging_standbys(flushed: dict[str, int], wanted: int, count: int) -> list[str]:
    """Returns the standbys without the WAL up to `wanted`, unless `count` of them have it."""
    lagging = sorted(name for name, lsn in flushed.items() if lsn < wanted)
    return lagging if len(flushed) - len(lagging) < count else []


def await_copies(config: Json, count: int, seconds: float) -> None:
    """Raises Failure unless `count` of the standbys that can replace this voter receive all its WAL in time."""
    import psycopg2

    # A member that does not stream confirms no commits.
    with suppress(psycopg2.Error, OSError, IndexError), closing(connect_as_superuser(config)) as own:
        upstream, wanted = query(own, "select sender_host, flushed_lsn - '0/0' from pg_stat_wal_receiver")[0]
        address = config["restapi"]["connect_address"]
        cluster = request_patroni(f"https://{address}/cluster", verifying_tls(PATRONI_CA), 2)
        peers = (one for one in cluster["members"] if one.get("host") != address.rpartition(":")[0])
        others = {one["name"] for one in peers if not one.get("tags", {}).get("nosync")}
        with closing(connect_as_superuser(config, upstream)) as primary:
            for _ in attempts(seconds, 0.1):
                flushed = {name: lsn for name, lsn in query(primary, FLUSHED) if name in others}
                if not (lagging := lagging_standbys(flushed, wanted, count)):
                    return
            raise Failure(f"it has commits that have not reached {', '.join(lagging)} in {seconds:.0f} s")
