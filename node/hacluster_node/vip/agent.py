"""Has the cloud provider route each VIP that keepalived puts on this node.

usage: agent run | reset | healthy | report | check VIP | check-settings FILE

The holder confirms its route again and again, at first every second. That repairs a late action of the former holder,
and a change in the provider's console. No node releases an address, because a dead node could not either.
"""

from __future__ import annotations

import json
import os
import select
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from hacluster_node.common import Failure, Json, execute, exit_on, read_object, write_durably

if TYPE_CHECKING:
    from .providers import Provider

SETTINGS = Path("/etc/hacluster/vip/settings.json")
STATES = Path("/run/hacluster-vip")
PRIMARY_CHECK = "/usr/local/libexec/hacluster/pg-primary"
RTMGRP_IPV4_IFADDR = 0x10

# The longest intervals in seconds: between failed moves, between the holder's checks, and between other nodes' checks.
RETRY_INTERVAL, HOLDER_INTERVAL, STANDBY_INTERVAL = 8, 30, 300


def has_address(address: str) -> bool:
    return bool(execute("ip", "-o", "-4", "address", "show", "to", address).stdout)


def read_state(name: str) -> Json:
    with suppress(FileNotFoundError):
        return read_object(STATES / name)
    return {"is_checked": False, "is_routed": False, "error": None}


class Vip:
    def __init__(self, name: str, settings: Json, provider: Provider) -> None:
        self.name, self.address, self.settings, self.provider = name, settings["vips"][name], settings, provider
        self.state = read_state(name)
        self.interval = 1

    def update_state(self, **fields: object) -> None:
        if (state := self.state | fields) != self.state:
            self.state = state
            # A full disk must not prevent a failover.
            with suppress(OSError):
                write_durably(STATES / self.name, json.dumps(state))
            if message := state["error"] or (state["is_routed"] and "routed to this node"):
                print(f"{self.name} VIP {self.address}: {message}", flush=True)

    def check_may_claim(self) -> None:
        if not has_address(self.address):
            raise Failure("this node does not hold the VIP any more")
        if self.name == "database":
            if execute(PRIMARY_CHECK).returncode:
                raise Failure("Patroni does not confirm that this node is the leader")
        elif self.is_isolated():
            raise Failure("this node reaches neither its gateway nor another node")

    def is_isolated(self) -> bool:
        """VRRP also elects a node that is cut off. With only one neighbour, that looks like the neighbour's failure."""
        neighbours = self.settings["neighbours"]
        return len(neighbours) > 1 and all(execute("ping", "-c1", "-W1", other).returncode for other in neighbours)

    def before_change(self) -> None:
        if self.provider.knows_routes and self.state["is_routed"]:
            self.update_state(is_routed=False)
        self.check_may_claim()

    def contact_provider(self, is_held: bool) -> str | None:
        """Returns the error, as one line without the token."""
        try:
            if is_held:
                self.provider.claim(self.name, self.address, self.before_change)
            else:
                self.provider.check_access()
        # An unforeseen response must be reported and retried too.
        except Exception as error:
            text = str(error) if isinstance(error, Failure) else repr(error)
            for part in self.settings["token"].split():
                text = text.replace(part, "(token)")
            return "".join(character if character.isprintable() else " " for character in text[:300])
        return None

    def reconcile(self, is_held: bool) -> float:
        """Returns the seconds until the next call."""
        if not is_held:
            self.update_state(is_routed=False)
        error = self.contact_provider(is_held)
        was_routed = self.state["is_routed"]
        self.update_state(is_checked=True, is_routed=is_held and (was_routed or not error), error=error)
        if not is_held and not error:
            return STANDBY_INTERVAL
        if self.state["is_routed"] and not was_routed:
            self.interval = 1
        delay = min(self.interval, RETRY_INTERVAL if is_held and not self.state["is_routed"] else HOLDER_INTERVAL)
        self.interval = 2 * delay
        return delay

    def watch(self) -> None:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as events:
            events.bind((0, RTMGRP_IPV4_IFADDR))
            while True:
                delay = self.reconcile(has_address(self.address))
                due = time.monotonic() + delay
                while select.select([events], [], [], max(0, due - time.monotonic()))[0]:
                    if socket.inet_aton(self.address) in events.recv(65536):
                        self.interval = 1
                        break


def run(vips: list[Vip]) -> None:
    def end_process(failure: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(failure)
        os._exit(1)

    threading.excepthook = end_process
    threads = [threading.Thread(target=vip.watch) for vip in vips]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def report(settings: Json) -> Json:
    """Reads the addresses itself, so that the result is also right while the agent is stopped or waiting."""
    is_stopped = execute("systemctl", "is-active", "--quiet", "hacluster-vip.service").returncode
    states = {}
    for name, address in settings["vips"].items():
        state, is_held = read_state(name), has_address(address)
        error = "hacluster-vip.service is not running" if is_stopped else state["error"]
        states[name] = {"is_held": is_held, "is_routed": is_held and state["is_routed"], "error": error}
    return states


def load_vips(settings: Json) -> list[Vip]:
    from .providers import create_provider

    provider = create_provider(settings)
    return [Vip(name, settings, provider) for name in settings["vips"]]


def check_settings(settings: Json) -> None:
    """Keeps a refused token off the node. The health check of the service reports an unreachable API."""
    from .providers import UnreachableError, create_provider

    with exit_on(Failure), suppress(UnreachableError):
        create_provider(settings).check_access()


def main() -> None:
    settings = read_object(sys.argv[-1] if "check-settings" in sys.argv else SETTINGS)
    match sys.argv[1:]:
        case ["check-settings", _]:
            check_settings(settings)
        case ["run"]:
            run(load_vips(settings))
        case ["reset"]:
            for name in settings["vips"]:
                write_durably(STATES / name, json.dumps(read_state(name) | {"is_checked": False}))
        case ["healthy"]:
            for state in map(read_state, settings["vips"]):
                if not state["is_checked"] or state["error"]:
                    sys.exit(state["error"] or "the provider has not responded yet")
        case ["report"]:
            print(json.dumps(report(settings)))
        case ["check", name]:
            for vip in load_vips(settings):
                # A command can only be tested by a claim, so its last result counts.
                last_error = None if vip.provider.knows_routes else vip.state["error"]
                if vip.name == name and (error := vip.contact_provider(False) or last_error):
                    sys.exit(f"the {name} VIP could not follow: {error}")
        case _:
            sys.exit("usage: agent run | reset | healthy | report | check VIP | check-settings FILE")


if __name__ == "__main__":
    main()
