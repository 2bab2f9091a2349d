"""Runs the frequent checks of this node, so that no program has to start for each of them.

keepalived requests a VIP's check by reading one line from a named pipe. No result is stored: if the checker dies or
hangs, the reader blocks until keepalived's timeout, and the node loses the VIP. A restart is shorter than that timeout.

Argument: the settings file.
"""

import os
import pwd
import select
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import lru_cache
from http.client import OK, HTTPException
from pathlib import Path
from typing import Any

from hacluster_node.common import Json, execute, read_object
from hacluster_node.network import http_request, request_json, verifying_tls
from hacluster_node.patroni.client import PATRONI_CA, request_patroni
from hacluster_node.systemd import notify_systemd

PIPES = Path("/run/hacluster-checker")
MARKERS = "/run/hacluster"
ROLE_RECORD = "/run/postgresql/.role-changed"
K3S_TLS = [
    f"/var/lib/rancher/k3s/server/tls/{name}" for name in ("server-ca.crt", "client-admin.crt", "client-admin.key")
]
# keepalived asks once a second. Waiting for a role change during most of that second lets the VIP follow at once.
WATCH_SECONDS = 0.78
# A check that takes this many times its interval has hung, although each of its requests has a timeout.
HUNG_INTERVALS = 20
STALLED_SECONDS = 4

# The start time of each check that is running.
running: dict[str, float] = {}


def first_words(path: str) -> list[str]:
    """Returns nothing if the file is missing."""
    with suppress(OSError), open(path, "rb", buffering=0) as file:
        return file.read(100).decode(errors="replace").split()
    return []


def uptime() -> float:
    """Reads the clock of the markers. In a container, it can differ from CLOCK_BOOTTIME."""
    return float(first_words("/proc/uptime")[0])


def is_marked(name: str, seconds: int) -> bool:
    """Returns whether a marker, which holds an uptime, was written within the last `seconds`."""
    with suppress(IndexError, ValueError):
        return float(first_words(f"{MARKERS}/{name}")[0]) + seconds > uptime()
    return False


@lru_cache(maxsize=4)
def load_tls(paths: tuple[str, ...], _versions: tuple[int, ...]) -> ssl.SSLContext:
    context = verifying_tls(paths[0])
    if paths[1:]:
        context.load_cert_chain(*paths[1:])
    return context


def current_tls(*paths: str) -> ssl.SSLContext:
    """Takes a CA, and optionally a certificate and its key. They are loaded again once they have been renewed."""
    return load_tls(paths, tuple(os.stat(path).st_ctime_ns for path in paths))


def responds(url: str, timeout: float, *tls_paths: str) -> bool:
    with suppress(OSError, HTTPException):
        tls = current_tls(*tls_paths) if tls_paths else None
        with http_request("GET", url, timeout, tls) as response:
            response.read()
            return response.status == OK
    return False


def publish(name: str, text: str) -> None:
    with suppress(OSError):
        (PIPES / f"{name}.new").write_text(text)
        (PIPES / f"{name}.new").replace(PIPES / name)


class Database:
    """Decides whether this node may hold the database VIP."""

    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.checks = self.timeline = 0

    def request(self, path: str) -> Json:
        """Returns nothing unless Patroni responds with status 200."""
        # A timeout takes the VIP from a busy primary. The leader lock of an unresponsive one lasts longer still.
        timeout = 4 * self.settings["interval"]
        with suppress(OSError):
            return request_patroni(self.settings["patroni"] + path, current_tls(PATRONI_CA), timeout)
        return {}

    def is_leader(self) -> bool:
        status = self.request("/primary") or (self.settings["has_regions"] and self.request("/standby-leader"))
        # Patroni's response depends only on the lock. The pooled transactions that wait must not reach a standby.
        if status and status.get("role") == "replica" and self.settings.get("has_fast_failover"):
            return False
        if status and status.get("timeline", self.timeline) != self.timeline:
            self.timeline = status["timeline"]
            # keepalived adds this to a priority of 100, and the sum must lie between 1 and 254.
            publish("priority", f"{(self.timeline + 99) % 254 - 99}\n")
        return bool(status)

    def last_callback(self) -> tuple[bool, str, str]:
        """Returns whether Patroni's callback ran within the last two seconds, its event and the role."""
        with suppress(ValueError):
            hundredths, event, role = first_words(ROLE_RECORD)
            return uptime() - int(hundredths) / 100 < 2, event, role
        return False, "", ""

    def may_hold_vip(self) -> bool:
        # Patroni restarts when the primary of two servers continues alone, and PostgreSQL stays writable.
        if self.settings["is_pair"] and is_marked("continuing-alone", 30):
            return True
        end = time.monotonic() + WATCH_SECONDS
        while True:
            is_recent, event, role = self.last_callback()
            if is_recent and (event == "on_stop" or role == "replica"):
                return False
            if time.monotonic() >= end:
                break
            if is_recent and self.is_leader():
                return True
            time.sleep(0.03 if is_recent or is_marked("switchover", 10) else 0.1)
        # A settled replica queries Patroni only at every fifth check, in case the callback missed a promotion.
        self.checks += 1
        if role == "replica" and self.checks % 5 != 1:
            return False
        # An online upgrade restarts Patroni on the primary, which keeps the leader lock.
        if self.is_leader() or is_marked("upgrading", 15):
            self.checks = 0
            return True
        return False


class Member:
    """Watches this node's Patroni member, for the faults that Patroni does not repair."""

    def __init__(self, settings: Json) -> None:
        self.settings = settings
        # The timeline on which this member was the primary at Patroni's last response, or 0.
        self.primary_timeline = 0
        # The number of consecutive checks at which this member did not stream from a running leader.
        self.detached_checks = 0
        self.restarted_for_timeline = 0

    def request(self, url: str) -> Any:
        with suppress(OSError):
            return request_json("GET", url, 2, current_tls(PATRONI_CA))
        return None

    def check(self) -> float:
        """Returns the seconds until the next check."""
        cluster = self.request(self.settings["patroni"] + "/cluster")
        if cluster is None:
            self.help_detached_replica(None)
            return self.stop_replaced_primary() if self.primary_timeline else 5
        members = {member["name"]: member for member in cluster["members"]}
        own = members.pop(self.settings["name"], {})
        timeline = own.get("timeline", 0) if own.get("role") == "leader" else 0
        if timeline and (timeline != self.primary_timeline or any(map(is_behind, members.values()))):
            execute("systemctl", "start", "--no-block", "patroni-wake-replica.service")
        self.primary_timeline = timeline
        leader = next((member for member in members.values() if member["role"] == "leader"), None)
        self.help_detached_replica(leader if own.get("state") != "streaming" else None)
        return 5

    def help_detached_replica(self, leader: Json | None) -> None:
        """Lets restore_command read the leader's WAL, if this member has not streamed it at two checks in a row."""
        status = (leader and self.request(leader["api_url"])) or {}
        position = status.get("xlog", {}).get("location")
        streaming = [row["application_name"] for row in status.get("replication", []) if row["state"] == "streaming"]
        is_detached = bool(position) and self.settings["name"] not in streaming
        self.detached_checks = self.detached_checks + 1 if is_detached else 0
        history = self.request(self.settings["patroni"] + "/history") if self.detached_checks > 1 else None
        if history is None:
            (PIPES / "archive-permit").unlink(missing_ok=True)
            return
        ends = [*(row[:2] for row in history), (status["timeline"], position)]
        publish("archive-permit", f"{uptime():.0f}\n" + "".join(f"{timeline} {end}\n" for timeline, end in ends))
        if (
            self.detached_checks > 5
            and self.restarted_for_timeline != status["timeline"]
            and self.has_diverged(history)
        ):
            print("restarting Patroni, so that it rewinds this replica", flush=True)
            self.restarted_for_timeline = status["timeline"]
            execute("systemctl", "try-restart", "--no-block", "patroni.service")

    def has_diverged(self, history: list[list[Any]]) -> bool:
        """Patroni decides on a rewind before a crashed replica has replayed its own WAL, and does not check again."""
        own = self.request(self.settings["patroni"] + "/patroni") or {}
        position = 0 if own.get("pause") else own.get("xlog", {}).get("replayed_location") or 0
        return any(timeline == own.get("timeline") and position > end for timeline, end, *_ in history)

    def stop_replaced_primary(self) -> float:
        """Kills a primary whose Patroni does not respond, once another member has been promoted."""
        if os.path.exists(self.settings["standby_signal"]):
            self.primary_timeline = 0
            return 5
        with ThreadPoolExecutor() as pool:
            primaries = pool.map(self.request, [f"{url}/primary" for url in self.settings["peers"]])
        if not any(status and status.get("timeline", 0) > self.primary_timeline for status in primaries):
            return 0.5
        # Without etcd, a working Patroni cannot list the members either.
        if responds(self.settings["patroni"] + "/liveness", 0.5, PATRONI_CA):
            return 1
        if execute(*self.settings["ready_command"]).returncode == 0:
            print("killing PostgreSQL: Patroni does not respond, and another member is the primary", flush=True)
            execute("systemctl", "kill", "--signal=KILL", "patroni.service")
            self.primary_timeline = 0
        return 5


class Service:
    """Restarts a service that does not run at all. Its timers wake an idle one, and a busy one is runnable."""

    def __init__(self, unit: str) -> None:
        self.unit, self.pid = unit, "0"
        self.switches: list[str] = []
        self.stalled_checks = 0

    def check(self) -> float:
        """Returns the seconds until the next check."""
        try:
            threads = [(task / "status").read_text() for task in Path("/proc", self.pid, "task").iterdir()]
        except OSError:
            self.pid = execute("systemctl", "show", "-P", "MainPID", self.unit).stdout.strip() or "0"
            return 1 if self.pid != "0" else 5
        switches = [line for status in threads for line in status.splitlines() if "ctxt_switches" in line]
        is_stalled = switches == self.switches and not any("State:\tR" in status for status in threads)
        self.switches, self.stalled_checks = switches, self.stalled_checks + 1 if is_stalled else 0
        if self.stalled_checks == STALLED_SECONDS:
            print(f"killing {self.unit}, which has not run for {STALLED_SECONDS} s", flush=True)
            execute("systemctl", "kill", "--kill-who=main", "--signal=KILL", self.unit)
        return 1


def is_behind(replica: Json) -> bool:
    """Before Patroni 3.0.4, the state of a streaming replica is `running`."""
    return replica.get("state") == "starting" or (replica.get("state") != "streaming" and replica.get("lag") != 0)


@contextmanager
def supervised(name: str) -> Iterator[None]:
    running[name] = time.monotonic()
    yield
    del running[name]


def create_pipe(path: Path, reader: str) -> None:
    """Waits until the reading user exists, which a later step of the first apply may create."""
    while True:
        with suppress(KeyError):
            group = pwd.getpwnam(reader).pw_gid
            break
        time.sleep(1)
    # A reader may be waiting at the pipe of the previous process.
    with suppress(FileExistsError):
        os.mkfifo(path, 0o640)
    os.chown(path, 0, group)


def serve(name: str, reader: str, check: Callable[[], bool]) -> None:
    create_pipe(PIPES / name, reader)
    while True:
        pipe = os.open(PIPES / name, os.O_WRONLY)
        with supervised(name):
            has_passed = check()
        # keepalived 2.2 starts a check while the previous one still runs, so several readers can be waiting.
        with suppress(BrokenPipeError):
            os.write(pipe, (b"pass\n" if has_passed else b"fail\n") * 8)
        # Until the reader has left, it would look like the next request.
        departure = select.poll()
        departure.register(pipe, select.POLLERR)
        departure.poll(1000)
        os.close(pipe)


def repeat(name: str, task: Callable[[], float]) -> None:
    while True:
        with supervised(name):
            pause = task()
        time.sleep(pause)


def main(settings: Json) -> str:
    database = Database(settings)
    checks = {
        "database": ("keepalived_script", database.may_hold_vip),
        "kubernetes": ("root", lambda: responds(settings["kubernetes"], 2, *K3S_TLS)),
        "edge": ("edge", lambda: responds(settings["edge"], 3)),
    }
    # A pipe without a thread would block its reader.
    for name in checks.keys() - settings["vips"]:
        (PIPES / name).unlink(missing_ok=True)
    threads = [threading.Thread(target=serve, args=(name, *checks[name]), daemon=True) for name in settings["vips"]]
    tasks = {unit: Service(unit).check for unit in settings["services"]}
    if settings["has_replicas"]:
        tasks["member"] = Member(settings).check
    threads += [threading.Thread(target=repeat, args=task, daemon=True) for task in tasks.items()]
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        for name, started in running.copy().items():
            if time.monotonic() - started > HUNG_INTERVALS * settings["interval"]:
                return f"the check {name} does not end"
        notify_systemd(b"READY=1\nWATCHDOG=1")
        time.sleep(1)
    return "a check has crashed"


if __name__ == "__main__":
    sys.exit(main(read_object(sys.argv[1])))
