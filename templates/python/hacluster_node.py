"""Errors, processes, waits, files and requests for the programs and agents that run on nodes.

Users' copies of templates import these names, so their signatures must stay compatible.
"""

from __future__ import annotations

import fcntl
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

# Functions import the modules that are slow to load, because most checks of a plan do not need them.
if TYPE_CHECKING:
    import ssl
    from http.client import HTTPResponse

# The statuses of `timeout` when the time expired, and when it had to kill the command and thereby itself.
TIMED_OUT = (124, 137, -9)

Json = dict[str, Any]
Result = subprocess.CompletedProcess[str]


class Failure(Exception):
    """An error that is reported without a traceback."""


class CheckTimeoutError(Exception):
    """A command had no result in time, so the state that it measures is unknown."""

    def __init__(self, command: tuple[str, ...], seconds: int) -> None:
        super().__init__(f"{' '.join(command)} timed out after {seconds} s")
        self.seconds = seconds


@contextmanager
def exit_on(*errors: type[Exception]) -> Iterator[None]:
    """Ends the program with status 1 and the error's message if the block raises one of `errors`."""
    try:
        yield
    except errors as error:
        sys.exit(str(error))


def execute(*command: str | Path, **options: Any) -> Result:
    """Runs a command without input, whatever its exit status. The options are those of `subprocess.run`."""
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options
    return subprocess.run(command, stdin=subprocess.DEVNULL, text=True, errors="replace", **options)


def capture(*command: str | Path) -> Result:
    """Like `execute`, but captures stdout and stderr together."""
    return execute(*command, stderr=subprocess.STDOUT)


def output_of(*command: str, timeout: int = 20) -> str:
    """Returns the standard output of a command, or an empty string if the command fails.

    Raises CheckTimeoutError if the command hangs.
    """
    result = subprocess.run(["timeout", "-k", "2", str(timeout), *command], stdout=subprocess.PIPE, check=False)
    if result.returncode in TIMED_OUT:
        raise CheckTimeoutError(command, timeout)
    return result.stdout.decode(errors="replace") if result.returncode == 0 else ""


@contextmanager
def check(name: str) -> Iterator[None]:
    """Ends a collector's block at a command that times out, and prints the timeout in place of its metrics."""
    try:
        yield
    except CheckTimeoutError as error:
        print(error, file=sys.stderr)
        collector, name = (json.dumps(text, ensure_ascii=False) for text in (Path(sys.argv[0]).stem, name))
        labels = "{" + f"collector={collector},check={name}" + "}"
        print("hacluster_check_timeout_seconds" + labels, float(error.seconds))


def attempts(seconds: float, interval: float, sleep: Callable[[float], None] = time.sleep) -> Iterator[None]:
    """Yields at once, and again after each interval, until an attempt ends later than `seconds` from the start."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() <= deadline:
        sleep(interval)
        yield


def read_object(path: str | Path) -> Json:
    return dict(json.loads(Path(path).read_bytes()))


def sync_directory(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def write_durably(path: Path, text: str, mode: int = 0o600, group: str | None = None) -> None:
    """Replaces a file atomically. Traefik ignores the temporary file, because its name has no extension."""
    import shutil
    import tempfile

    path.parent.mkdir(parents=True, exist_ok=True)
    descriptor, temporary = tempfile.mkstemp(dir=path.parent)
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            os.fsync(file)
        if group:
            shutil.chown(temporary, group=group)
        os.chmod(temporary, mode)
        os.replace(temporary, path)
    finally:
        Path(temporary).unlink(missing_ok=True)
    sync_directory(path.parent)


@contextmanager
def file_lock(path: Path) -> Iterator[None]:
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def accepts_connections(address: str, port: int) -> bool:
    import socket

    with suppress(OSError), socket.create_connection((address, port), timeout=3):
        return True
    return False


def send_haproxy_command(admin_socket: str, command: str, timeout: float) -> str:
    import socket

    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(admin_socket)
        connection.sendall(f"{command}\n".encode())
        return connection.makefile().read()


def curl(*arguments: str) -> Result:
    """Runs curl without a proxy. Unlike `http_request`, it limits the time of the whole request."""
    return capture("curl", "-qfsS", "--noproxy", "*", "-m", "3", *arguments)


def mutual_tls(
    ca: str, certificate: str | Path, key: str | Path, *, is_server: bool = False, needs_root: bool = False
) -> ssl.SSLContext:
    """Returns a context that trusts only `ca`. With `needs_root`, an intermediate CA in that file is not enough."""
    import ssl

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH if is_server else ssl.Purpose.SERVER_AUTH, cafile=ca)
    context.verify_mode = ssl.CERT_REQUIRED
    context.verify_flags &= ~(ssl.VERIFY_X509_STRICT | (ssl.VERIFY_X509_PARTIAL_CHAIN if needs_root else 0))
    context.load_cert_chain(certificate, key)
    return context


@contextmanager
def http_request(
    method: str, url: str, timeout: float, tls: ssl.SSLContext | None, body: object = None, headers: Json | None = None
) -> Iterator[HTTPResponse]:
    """Sends `body` as JSON and yields the response, whatever its status. Ignores proxies and redirects."""
    from http.client import HTTPConnection, HTTPSConnection

    server, _, path = url.removeprefix("https://" if tls else "http://").partition("/")
    link = HTTPSConnection(server, timeout=timeout, context=tls) if tls else HTTPConnection(server, timeout=timeout)
    with closing(link):
        link.request(method, f"/{path}", None if body is None else json.dumps(body), headers or {})
        with link.getresponse() as response:
            yield response
