"""Helpers for the collectors, which print metrics in Prometheus's text format. Users' collectors import them too."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

# The statuses of `timeout` when the time expired, and when it had to kill the command and thereby itself.
TIMED_OUT = (124, 137, -9)


class CheckTimeoutError(Exception):
    """A command had no result in time, so the state that it measures is unknown."""

    def __init__(self, command: tuple[str, ...], seconds: int) -> None:
        super().__init__(f"{' '.join(command)} timed out after {seconds} s")
        self.seconds = seconds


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


def emit(name: str, value: float, /, **labels: str) -> None:
    pairs = ",".join(f"{key}={json.dumps(text, ensure_ascii=False)}" for key, text in labels.items())
    print(name + "{" + pairs + "}", float(value))
