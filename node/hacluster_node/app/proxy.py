"""Points an application's HAProxy at its healthy containers, or at its maintenance page.

A release has a colour, and one slot for each of its containers on this node: `blue`, `blue-2` and so on.
"""

import contextlib
import csv
import json
from collections.abc import Iterator
from pathlib import Path

from hacluster_node.common import file_lock, read_object, write_durably
from hacluster_node.network import send_haproxy_command

from .images import STATE, read_json
from .pause import Pause

RUNTIME = Path("/run/hacluster-apps")
COLOURS = ["blue", "green"]
PAGE = "page"


def colour_of(slot: str) -> str:
    return slot.partition("-")[0]


def address_of(slot: str) -> str:
    """Returns the loopback address on which a slot publishes its container's port."""
    colour, _, number = slot.partition("-")
    return f"127.0.{number or 0}.{COLOURS.index(colour) + 2}"


class Proxy:
    def __init__(self, name: str) -> None:
        self.name = name
        self.runtime = RUNTIME / name

    def query(self, command: str) -> str:
        """Sends a command to HAProxy. A stopped proxy calls `route` when it starts, so that is not an error."""
        with contextlib.suppress(OSError):
            return send_haproxy_command(f"/run/app-{self.name}.proxy/admin.sock", command, timeout=10)
        return ""

    def connections(self) -> dict[str, int]:
        """Returns the number of open connections of each server."""
        rows = csv.DictReader(self.query("show stat").splitlines())
        return {row["svname"]: int(row["scur"]) for row in rows if row["svname"] not in ("FRONTEND", "BACKEND")}

    def healthy(self) -> list[str]:
        """Returns the healthy slots, oldest first."""
        return list(read_json(self.runtime / "healthy.json") or [])

    @contextlib.contextmanager
    def routing(self) -> Iterator[list[str]]:
        """Yields the healthy slots, and then routes to those that have the colour of the last."""
        with file_lock(self.runtime / "lock"):
            slots = self.healthy()
            yield slots
            write_durably(self.runtime / "healthy.json", json.dumps(slots))
            newest = [slot for slot in slots if colour_of(slot) == colour_of(slots[-1])]
            serving, known = [PAGE] if Pause(self.name).is_stopped() else newest, self.connections()
            # Servers in the configuration file would need a restart, which closes connections.
            for slot in set(serving) - {*known, PAGE}:
                port = read_object(STATE / self.name / f"{colour_of(slot)}.json")["node_port"]
                self.query(f"add server app/{slot} {address_of(slot)}:{port}")
            commands = [f"enable server app/{slot}" for slot in serving]
            commands.append("enable frontend app" if serving else "disable frontend app")
            commands += [f"disable server app/{slot}" for slot in known if slot not in serving]
            self.query(";".join(commands))

    def admit(self, *healthy: str) -> None:
        with self.routing() as slots:
            slots[:] = [*(slot for slot in slots if slot not in healthy), *healthy]

    def withdraw(self, *unhealthy: str) -> None:
        with self.routing() as slots:
            slots[:] = [slot for slot in slots if slot not in unhealthy]
