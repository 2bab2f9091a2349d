"""Queries the primary twice a second as a client would, and records each change of state.

up          another node responds as the primary
primary     this node responds as the primary
blocked     this node is the primary, and its commits wait for a synchronous standby or fail the commit check
down        no primary responds, or it refuses new clients
off         this node is not running
unobserved  the watcher is not running, or the region is a standby
"""

import re
import select
import socket
import ssl
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg2
import yaml

from . import member, store, wal
from .store import HEARTBEAT, Json

INTERVAL = 0.5
# A shorter silence counts as downtime only if another server process responds afterwards.
MIN_SILENCE = 2
TIMEOUT = 5
# The network may not be ready at boot.
START_GRACE = 15
# The state is repeated at this interval, so that a reader need not search far for it.
REPEAT = 3600
COMMIT_FAILURE = Path("/run/hacluster-commit-check/failure")
PING = """select pg_postmaster_start_time(), case when current_setting('synchronous_commit') in ('off', 'local') then ''
else current_setting('synchronous_standby_names') end"""
WAITING_COMMITS = "select pid, xact_start from pg_stat_activity where wait_event = 'SyncRep'"

# The errors that every new client gets, unlike a wrong password of the watcher's own role.
REFUSAL = re.compile(r"certificate verify failed|server certificate for .*|remaining connection slots|too many clients")
SSL_REQUEST = bytes.fromhex("0000000804d2162f")


def is_configured() -> bool:
    """Returns false while Patroni's configuration is missing, damaged, or that of a cluster before its adoption."""
    try:
        return bool(member.data_directory() and member.primary_login(""))
    except (OSError, ValueError, LookupError, TypeError, yaml.YAMLError):
        return False


class NewClients(threading.Thread):
    """Opens new, verified connections, because an open one survives an expired certificate and a full server."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.address = ""
        # The current error, by the kind of its event.
        self.refusals: dict[str, str] = {}

    def connect(self, login: Json) -> None:
        psycopg2.connect(connect_timeout=TIMEOUT, **login).close()

    def verify_pooler(self, login: Json) -> None:
        """The pooler accepts only the applications' users, so this ends after the TLS handshake."""
        if port := store.settings().get("pooler_port"):
            tls = ssl.create_default_context(cafile=login["sslrootcert"])
            tls.check_hostname = login["sslmode"] == "verify-full"
            tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
            with socket.create_connection((login["host"], port), TIMEOUT) as connection:
                connection.sendall(SSL_REQUEST)
                connection.recv(1)
                tls.wrap_socket(connection, server_hostname=login["host"]).unwrap().close()

    def run(self) -> None:
        while True:
            time.sleep(2 if self.refusals else 15)
            refusals = {}
            for kind, attempt in [("clients_refused", self.connect), ("pooler_refused", self.verify_pooler)]:
                try:
                    if self.address and is_configured():
                        attempt(member.primary_login(self.address))
                except (psycopg2.Error, OSError) as error:
                    if found := REFUSAL.search(str(error)):
                        refusals[kind] = str(error)[found.start() :].splitlines()[0].partition(" (_ssl")[0]
            self.refusals = refusals


class Session:
    """A connection that repeats one query and never blocks."""

    def __init__(self, login: Json, query: str) -> None:
        self.connection = psycopg2.connect(async_=True, **login)
        self.query, self.sent, self.awaits = query, time.monotonic(), psycopg2.extensions.POLL_WRITE
        self.cursor: Any = None

    def fileno(self) -> int:
        return int(self.connection.fileno())

    def send(self) -> None:
        self.cursor, self.sent = self.connection.cursor(), time.monotonic()
        self.cursor.execute(self.query)
        self.awaits = psycopg2.extensions.POLL_WRITE

    def advance(self) -> list[Any] | None:
        """Continues once the socket is ready, and returns the rows of a complete response."""
        self.awaits = self.connection.poll()
        if not self.awaits:
            if self.cursor:
                return list(self.cursor.fetchall())
            self.send()
        return None


class History:
    """Writes records, and keeps them in memory while the disk is full."""

    def __init__(self) -> None:
        self.last: Json = {"time": 0, "state": None}
        self.unwritten: list[tuple[str, Json]] = []

    def set_state(self, at: float, state: str, standbys: str = "") -> None:
        record = {"time": at, "state": state, "standbys": standbys}
        if state == "up" and not (member.data_directory() / "postmaster.pid").exists():
            record["is_member_stopped"] = True
        if record != self.last | {"time": at} or at > self.last["time"] + REPEAT:
            self.last = record
            self.unwritten.append(("states", self.last))

    def add_event(self, at: float, kind: str, **fields: object) -> None:
        self.unwritten.append(("events", {"time": at, "kind": kind, **fields}))

    def flush(self) -> None:
        with suppress(OSError):
            while self.unwritten:
                store.append(store.POSTGRES / self.unwritten[0][0], self.unwritten[0][1])
                del self.unwritten[0]
                wal.delete_expired()


def oom_kills() -> list[str]:
    return re.findall(r"oom_kill (\d+)", Path("/proc/vmstat").read_text())


class Watcher:
    def __init__(self) -> None:
        self.history, self.addresses = History(), store.settings()["addresses"]
        self.sessions: list[Session] = []
        self.new_clients = NewClients()
        self.refusals: dict[str, str] = {}
        self.server: object = None
        self.responded, self.dialed = time.time() + START_GRACE, 0.0
        self.waiting: dict[object, float] = {}
        self.oom_kills, self.has_heartbeat = oom_kills(), False
        self.boot = Path("/proc/sys/kernel/random/boot_id").read_text()
        with suppress(OSError):
            state = "unobserved" if HEARTBEAT.read_text() == self.boot else "off"
            self.history.set_state(HEARTBEAT.stat().st_mtime, state)

    def close(self, session: Session) -> None:
        session.connection.close()
        self.sessions = [other for other in self.sessions if other is not session]

    def open(self, login: Json, query: str) -> None:
        with suppress(psycopg2.Error):
            self.sessions.append(Session(login, query))

    def on_response(self, server: object, standbys: str) -> None:
        now = time.time()
        if self.server not in (None, server):
            self.history.set_state(self.responded, "down")
        self.server, self.responded = server, now
        oldest = min(self.waiting.values(), default=now)
        if "clients_refused" in self.refusals:
            self.history.set_state(now, "down")
        elif not member.is_primary():
            self.history.set_state(now, "up", standbys)
        elif COMMIT_FAILURE.exists():
            self.history.set_state(now, "blocked", standbys)
        elif now - oldest > MIN_SILENCE:
            self.history.set_state(max(oldest, self.history.last["time"]), "blocked", standbys)
        else:
            self.history.set_state(now, "primary", standbys)
            if standbys and all(session.query == PING for session in self.sessions):
                self.open(member.local_login() | {"options": "-c pg_stat_statements.track=none"}, WAITING_COMMITS)

    def send_queries(self) -> None:
        now = time.monotonic()
        for session in self.sessions:
            try:
                if not session.awaits:
                    session.send()
                elif now - session.sent > TIMEOUT:
                    self.close(session)
            except psycopg2.Error:
                self.close(session)
        if all(session.query == PING for session in self.sessions):
            self.waiting = {}
        is_connected = any(one.query == PING and one.cursor and now - one.sent < 1 for one in self.sessions)
        # Attempts overlap, because the VIP can move while one of them hangs. They slow down in a long outage.
        pause = TIMEOUT if time.time() - self.responded > 600 else 0.3 * len(self.addresses)
        if not is_connected and now - self.dialed > pause:
            self.dialed = now
            for address in self.addresses:
                self.open(member.primary_login(address), PING)

    def receive(self, session: Session) -> None:
        try:
            rows = session.advance()
        except psycopg2.Error:
            self.close(session)
            return
        if rows and session.query == PING:
            for other in self.sessions:
                if other is not session and other.query == PING:
                    self.close(other)
            self.new_clients.address = session.connection.info.host
            self.on_response(*rows[0])
        elif rows is not None:
            self.waiting = {commit: self.waiting.get(commit, time.time()) for commit in rows}

    def wait_for_responses(self) -> None:
        deadline = time.monotonic() + INTERVAL
        while (left := deadline - time.monotonic()) > 0:
            readers = [one for one in self.sessions if one.awaits == psycopg2.extensions.POLL_READ]
            writers = [one for one in self.sessions if one.awaits == psycopg2.extensions.POLL_WRITE]
            readable, writable, _ = select.select(readers, writers, [], left)
            for session in readable + writable if time.monotonic() < deadline else []:
                self.receive(session)

    def observe(self) -> None:
        started, clock = time.time(), time.monotonic()
        if not is_configured() or member.is_standby_region():
            self.responded, self.server = started + START_GRACE, None
            if self.history.last["state"]:
                self.history.set_state(started, "unobserved")
        else:
            self.send_queries()
        self.wait_for_responses()
        now, elapsed = time.time(), time.monotonic() - clock
        if elapsed > TIMEOUT:
            self.history.add_event(started, "frozen", until=now, text=f"no process ran for {elapsed:.0f} s")
            self.history.set_state(max(started, self.history.last["time"]), "off")
            self.responded, self.server = now, None
        elif abs(now - started - elapsed) > 1:
            # A step of the clock is not downtime.
            self.responded = now
        # A new cluster has no downtime before its first primary.
        elif now - self.responded > MIN_SILENCE and self.history.last["state"]:
            self.history.set_state(now if self.history.last["state"] == "down" else self.responded, "down")

    def run(self) -> None:
        self.new_clients.start()
        while True:
            known, self.refusals = self.refusals, self.new_clients.refusals
            for kind in self.refusals.keys() - known:
                self.history.add_event(time.time(), kind, subject=kind, text=self.refusals[kind])
            self.observe()
            if self.oom_kills != (kills := oom_kills()):
                self.oom_kills = kills
                self.history.add_event(time.time(), "oom_counter", text="the kernel's count of OOM kills increased")
            self.history.flush()
            with suppress(OSError):
                if self.has_heartbeat:
                    HEARTBEAT.touch()
                elif self.history.last["state"]:
                    self.has_heartbeat = bool(HEARTBEAT.write_text(self.boot))


if __name__ == "__main__":
    Watcher().run()
