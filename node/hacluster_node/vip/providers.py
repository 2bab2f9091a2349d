"""The ways to route a VIP to this node: Hetzner Cloud's API, or the user's command."""

import json
import os
import shutil
import signal
import ssl
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.client import HTTPException

from hacluster_node.common import Failure, Json, attempts
from hacluster_node.network import http_request

# A function that precedes each change at the provider, and raises Failure unless this node may claim the VIP.
Guard = Callable[[], None]

REQUEST_SECONDS = 5


class UnreachableError(Failure):
    pass


class Command:
    # Whether `claim` calls its guard only after it has found the address on another server, or on none.
    knows_routes = False

    def __init__(self, settings: Json) -> None:
        self.settings = settings

    def check_access(self) -> None:
        if not shutil.which(program := self.settings["command"][0]):
            raise Failure(f"{program} is not an executable file")

    def claim(self, name: str, address: str, guard: Guard) -> None:
        settings, command = self.settings, self.settings["command"]
        variables = {"VIP_NAME": name, "VIP_ADDRESS": address, "VIP_TOKEN": settings["token"]}
        variables |= {"NODE_NAME": settings["node"], "NODE_ADDRESS": settings["address"]}
        guard()
        with tempfile.TemporaryFile() as log:
            process = subprocess.Popen(command, env=os.environ | variables, stdout=log, stderr=log, process_group=0)
            try:
                status = self.wait(process, guard)
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            if status:
                log.seek(0)
                last_line = log.read().decode(errors="replace").strip().rpartition("\n")[2]
                raise Failure(f"{command[0]} exited with status {status}: {last_line}")

    def wait(self, process: subprocess.Popen[bytes], guard: Guard) -> int:
        for _ in attempts(self.settings["timeout"], 0):
            with suppress(subprocess.TimeoutExpired):
                return process.wait(1)
            guard()
        raise Failure(f"{self.settings['command'][0]} timed out after {self.settings['timeout']} s")


class Hetzner:
    knows_routes = True

    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.tls = ssl.create_default_context() if settings["api_url"].startswith("https:") else None
        self.can_write = False
        # A request replaces all alias IPs of a server, so two VIPs must not change them at once.
        self.alias_lock = threading.Lock()

    def request(self, method: str, path: str, body: Json | None = None, guard: Guard = lambda: None) -> Json:
        url = self.settings["api_url"].rstrip("/") + path
        headers = {"Authorization": f"Bearer {self.settings['token'].strip()}", "Content-Type": "application/json"}
        # The rate limit admits one more request each second. Starting the move again would use up that request, and
        # the time in RateLimit-Reset, at which the whole allowance is back, can be an hour away.
        for _ in attempts(REQUEST_SECONDS, 1):
            guard()
            try:
                with http_request(method, url, REQUEST_SECONDS, self.tls, body, headers) as response:
                    status, text = response.status, response.read()
            except (OSError, HTTPException) as error:
                raise UnreachableError(f"the API of Hetzner Cloud is unreachable: {error}") from error
            if status != 429:
                break
        with suppress(ValueError, KeyError, TypeError):
            result = dict(json.loads(text))
            if status < 300:
                return result
            raise Failure(f"Hetzner Cloud returned {result['error']['code']}: {result['error']['message']}")
        raise Failure(f"Hetzner Cloud returned an unexpected response with status {status}")

    def list_all(self, kind: str) -> Iterator[Json]:
        page = 1
        while page:
            result = self.request("GET", f"/{kind}?per_page=50&page={page}")
            yield from result[kind]
            page = result["meta"]["pagination"]["next_page"]

    def perform(self, path: str, body: Json, guard: Guard) -> None:
        """Starts an action and waits for its result."""
        action, started = self.request("POST", path, body, guard)["action"], time.monotonic()
        while action["status"] == "running":
            if (elapsed := time.monotonic() - started) > self.settings["timeout"]:
                raise Failure(f"Hetzner Cloud has not finished {action['command']} in {self.settings['timeout']} s")
            time.sleep(0.3 if elapsed < 3 else 2)
            action = self.request("GET", f"/actions/{action['id']}")["action"]
        if action["status"] != "success":
            raise Failure(f"{action['command']} failed at Hetzner Cloud: {action['error']['message']}")

    def find_own_server(self, servers: list[Json]) -> Json:
        """Two private networks of a project can use the same address, so the MAC address decides between them."""
        address = self.settings["address"]
        found = [server for server in servers if address in addresses_of(server)]
        if len(found) > 1:
            links = subprocess.check_output(["ip", "-o", "link"], text=True)
            found = [server for server in found if any(net["mac_address"] in links for net in server["private_net"])]
        if len(found) != 1:
            raise Failure(f"the token's project at Hetzner Cloud has no server with the address {address}")
        return found[0]

    def check_permission(self, server: Json) -> None:
        """Refuses a read-only token before a failover needs it. An update without fields changes nothing."""
        if not self.can_write:
            self.request("PUT", f"/servers/{server['id']}", {})
            self.can_write = True

    def check_access(self) -> None:
        self.check_permission(self.find_own_server(list(self.list_all("servers"))))

    def claim(self, _name: str, address: str, guard: Guard) -> None:
        floating = next((ip for ip in self.list_all("floating_ips") if ip["ip"] == address), None)
        if not floating:
            with self.alias_lock:
                self.claim_alias(address, guard)
            return
        own = self.find_own_server(list(self.list_all("servers")))
        if floating["server"] == own["id"]:
            self.check_permission(own)
            return
        self.perform(f"/floating_ips/{floating['id']}/actions/assign", {"server": own["id"]}, guard)

    def claim_alias(self, address: str, guard: Guard) -> None:
        servers = list(self.list_all("servers"))
        own = self.find_own_server(servers)
        own_net = next((net for net in own["private_net"] if net["ip"] == self.settings["address"]), None)
        if not own_net:
            raise Failure(f"{address} is not a floating IP, and the node's address is not in a private network")
        if address in own_net["alias_ips"]:
            self.check_permission(own)
            return
        for server in servers:
            for net in server["private_net"]:
                if net["network"] == own_net["network"] and address in net["alias_ips"]:
                    self.set_aliases(server, net, [ip for ip in net["alias_ips"] if ip != address], guard)
        self.set_aliases(own, own_net, [*own_net["alias_ips"], address], guard)

    def set_aliases(self, server: Json, net: Json, aliases: list[str], guard: Guard) -> None:
        body = {"network": net["network"], "alias_ips": aliases}
        self.perform(f"/servers/{server['id']}/actions/change_alias_ips", body, guard)


def addresses_of(server: Json) -> list[str]:
    return [entry["ip"] for entry in [*server["private_net"], server["public_net"]["ipv4"]] if entry]


Provider = Command | Hetzner


def create_provider(settings: Json) -> Provider:
    return Command(settings) if settings["type"] == "command" else Hetzner(settings)
