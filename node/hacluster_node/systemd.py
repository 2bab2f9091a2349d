"""The client of systemd."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable

from hacluster_node.common import execute, wait_until

DAY = 86400
RECOVERY_SECONDS = 900


def notify_systemd(message: bytes) -> None:
    import socket

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.sendto(message, os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))


def unit_property(unit: str, name: str) -> str:
    return execute("systemctl", "show", "--value", f"--property={name}", unit).stdout.strip()


def is_scheduled() -> bool:
    return "TRIGGER_UNIT" in os.environ


def wait_if_scheduled(is_ready: Callable[[], object]) -> None:
    """A timer starts a missed run at boot, when other hosts may still be down or recovering."""
    if is_scheduled():
        wait_until(is_ready, RECOVERY_SECONDS, 5)


def next_run(schedule: str, after: float) -> int:
    """Returns the next time of a calendar event, or 0 if there is none."""
    from datetime import datetime

    shown = execute("env", "LC_ALL=C", "systemd-analyze", "calendar", f"--base-time=@{int(after)}", "--", schedule)
    found = re.search(r"(?:elapse|UTC\)): \w+ (\S+ \S+) UTC", shown.stdout)
    return int(datetime.fromisoformat(f"{found[1]}Z").timestamp()) if found else 0


def is_overdue(last_run: float, schedule: str) -> bool:
    """Returns whether the first scheduled run after `last_run` is more than a day late."""
    deadline = time.time() - DAY
    return last_run < deadline and 0 < next_run(schedule, last_run) < deadline


def active_states(*units: str) -> list[str]:
    return execute("systemctl", "is-active", "--", *units).stdout.split() if units else []
