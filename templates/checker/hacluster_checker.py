#!/usr/bin/python3 -I
"""Managed by hacluster. Runs the frequent checks of this node, so that no program has to start for each of them.

keepalived requests a VIP's check by reading one line from a named pipe. No result is stored: if the checker dies or
hangs, the reader blocks until keepalived's timeout, and the node loses the VIP. A restart is shorter than that timeout.

Argument: the settings file.
"""

# {% include "python/embed_hacluster_clients.j2" %}

import os
import pwd
import select
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from http.client import OK, HTTPException
from pathlib import Path

from hacluster_clients import PATRONI_CA, request_patroni, verifying_tls
from hacluster_node import Json, execute, http_request, read_object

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


class Database:
    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.checks = 0

    def request(self, path: str) -> Json:
        """Returns nothing unless Patroni responds with status 200."""
        # A timeout takes the VIP from a busy primary. The leader lock of an unresponsive one lasts longer still.
        timeout = 4 * self.settings["interval"]
        with suppress(OSError):
            return request_patroni(self.settings["patroni"] + path, current_tls(PATRONI_CA), timeout)
        return {}

    def is_leader(self) -> bool:
        return bool(self.request("/primary") or (self.settings["has_regions"] and self.request("/standby-leader")))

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
            time.sleep(0.03 if is_recent or is_marked("switchover", 10) else 0.2)
        # A settled replica queries Patroni only at every fifth check, in case the callback missed a promotion.
        self.checks += 1
        if role == "replica" and self.checks % 5 != 1:
            return False
        # An online upgrade restarts Patroni on the primary, which keeps the leader lock.
        if self.is_leader() or is_marked("upgrading", 15):
            self.checks = 0
            return True
        return False

    def wake_starting_replicas(self) -> None:
        if self.request("/primary"):
            members = self.request("/cluster").get("members", [])
            if any(member.get("state") == "starting" for member in members):
                execute("systemctl", "start", "--no-block", "patroni-wake-replica.service")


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
        with suppress(BrokenPipeError):
            os.write(pipe, b"pass\n" if has_passed else b"fail\n")
        # Until the reader has left, it would look like the next request.
        departure = select.poll()
        departure.register(pipe, select.POLLERR)
        departure.poll(1000)
        os.close(pipe)


def repeat(seconds: float, task: Callable[[], None]) -> None:
    while True:
        time.sleep(seconds)
        with supervised(task.__name__):
            task()


def notify_systemd(message: bytes) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.sendto(message, os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))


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
    if settings["has_replicas"]:
        threads.append(threading.Thread(target=repeat, args=(20, database.wake_starting_replicas), daemon=True))
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        for name, started in running.copy().items():
            if time.monotonic() - started > HUNG_INTERVALS * settings["interval"]:
                return f"the check {name} does not end"
        notify_systemd(b"READY=1\nWATCHDOG=1")
        time.sleep(2)
    return "a check has crashed"


if __name__ == "__main__":
    sys.exit(main(read_object(sys.argv[1])))
