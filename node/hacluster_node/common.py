"""Errors, processes, waits and files.

Functions import the standard modules that are slow to load, because most checks of a plan do not need them.
"""

from __future__ import annotations

import fcntl
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

APPLY_LOCK = "/run/hacluster/lock"

Json = dict[str, Any]
Result = subprocess.CompletedProcess[str]


class Failure(Exception):
    """An error that is reported without a traceback."""


@contextmanager
def exit_on(*errors: type[Exception]) -> Iterator[None]:
    """Ends the program with status 1 and the error's message if the block raises one of `errors`."""
    try:
        yield
    except errors as error:
        sys.exit(str(error))


def execute(*command: str | Path, **options: Any) -> Result:
    """Runs a command, by default without input, whatever its exit status. The options are those of `subprocess.run`."""
    streams: Json = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    options = streams | ({} if "input" in options else {"stdin": subprocess.DEVNULL}) | options
    return subprocess.run(command, text=True, errors="replace", **options)


def capture(*command: str | Path) -> Result:
    """Like `execute`, but captures stdout and stderr together."""
    return execute(*command, stderr=subprocess.STDOUT)


def checked(result: Result) -> str:
    """Returns the output of a command, and raises the end of its error output if it has failed."""
    if result.returncode:
        lines = (result.stderr or result.stdout or "").strip().splitlines()[-8:]
        raise Failure("\n".join(lines) or f"{result.args[0]} exited with {result.returncode}")
    return result.stdout


def run(*command: str | Path, **options: Any) -> str:
    return checked(execute(*command, **options))


def attempts(seconds: float, interval: float, sleep: Callable[[float], None] = time.sleep) -> Iterator[None]:
    """Yields at once, and again after each interval, until an attempt ends later than `seconds` from the start."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() <= deadline:
        sleep(interval)
        yield


def wait_until(condition: Callable[[], object], seconds: float, interval: float = 0.25) -> bool:
    return any(condition() for _ in attempts(seconds, interval))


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


@contextmanager
def apply_lock() -> Iterator[None]:
    """Keeps hacluster's commands out. Raises BlockingIOError if one of them is running."""
    # Any user who can read the lock could hold it.
    with open(os.open(APPLY_LOCK, os.O_CREAT, 0o600)) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
