"""Child processes and waits that end when the session is cancelled."""

import contextlib
import os
import pwd
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import IO, Any

from hacluster_node.common import Failure, attempts
from hacluster_node.common import Json as Json
from hacluster_node.postgres.client import postgres_account

Progress = Callable[[str], None]

POSTGRES = pwd.getpwnam("postgres")

_cancelled = threading.Event()
_shielded = False


class AgentError(Failure):
    """A failure whose message is shown to the operator."""

    def __init__(self, message: str, *hints: str) -> None:
        super().__init__(message)
        self.hints = list(hints)


class Interrupted(AgentError):
    """The session was cancelled."""


def cancel() -> None:
    _cancelled.set()


def raise_if_cancelled() -> None:
    if _cancelled.is_set() and not _shielded:
        raise Interrupted("interrupted")


@contextlib.contextmanager
def shielded() -> Iterator[None]:
    """Runs a block to its end even if the session is cancelled."""
    global _shielded
    outer, _shielded = _shielded, True
    try:
        yield
    finally:
        _shielded = outer


@contextlib.contextmanager
def as_postgres() -> Iterator[None]:
    """Drops privileges for file operations in directories that the postgres user controls."""
    os.setegid(POSTGRES.pw_gid)
    os.seteuid(POSTGRES.pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def sleep(seconds: float) -> None:
    raise_if_cancelled()
    time.sleep(seconds)


def wait_until(condition: Callable[[], bool], timeout: float, interval: float = 0.1) -> bool:
    return any(condition() for _ in attempts(timeout, interval, sleep))


def execute(
    command: list[str],
    *,
    postgres: bool = False,
    stdin: str = "",
    stdout: IO[bytes] | int = subprocess.PIPE,
    env: Mapping[str, str] | None = None,
    timeout: float = 300,
) -> subprocess.CompletedProcess[str]:
    """Runs a command as root or as postgres, whatever its exit status."""
    user: Json = {"cwd": "/"}
    if postgres:
        # A missing program must be a failed command and not an exception, because callers handle only that.
        if not shutil.which(command[0]):
            return subprocess.CompletedProcess(command, 127, "", f"{command[0]} is not installed")
        user = postgres_account()
        env = {"HOME": POSTGRES.pw_dir, **(env or {})}
    deadline = time.monotonic() + timeout
    with subprocess.Popen(
        command,
        stdin=subprocess.PIPE,
        stdout=stdout,
        stderr=subprocess.PIPE,
        env={**os.environ, **(env or {})},
        encoding="utf-8",
        errors="replace",
        start_new_session=True,
        **user,
    ) as child:
        try:
            pending: str | None = stdin
            while time.monotonic() < deadline:
                raise_if_cancelled()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    output, errors = child.communicate(pending, timeout=0.2)
                    return subprocess.CompletedProcess(command, child.returncode, output or "", errors)
                pending = None
            raise AgentError(f"{command[0]} timed out after {timeout:.0f} s")
        finally:
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGKILL)


def run(command: list[str], **options: Any) -> str:
    """Returns the output of a command, and raises its error output if it fails."""
    done = execute(command, **options)
    if done.returncode != 0:
        raise AgentError(done.stderr.strip() or done.stdout.strip() or f"{command[0]} failed")
    return done.stdout
