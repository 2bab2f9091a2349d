"""Keeps the primary of a two-server cluster writable while the other server is down.

Two etcd members have no quorum without each other. If the other server disappears, the server that holds Patroni's
leader lock rebuilds etcd with itself as the only member. The other server joins that cluster when it returns.

At most one server continues alone. Every write needs both members, and the lock is released in one write before
it is taken in another, so the two members never both name their own server as the holder.
"""

import argparse
import fcntl
import json
import os
import ssl
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, fields
from http.client import HTTPException
from pathlib import Path

from hacluster_node.common import Failure, Json, run
from hacluster_node.network import http_request, mutual_tls
from hacluster_node.patroni.client import request_patroni

from .client import etcdctl

PKI = "/etc/hacluster/pki"
RUN = Path("/run/hacluster")
REBUILD = "/usr/local/sbin/etcd-rebuild"
# The key that holds the peer URL of the server that may join. A node that has left the inventory is not invited.
INVITATION = "/hacluster/invited"
INVITATION_SECONDS = 30
REQUEST_SECONDS = 2
# The time for which the other server must be unreachable. Patroni demotes the primary after `retry_timeout`.
MIN_OUTAGE_SECONDS = 2
# After a longer time without contact, such as a suspension, an operator may have promoted the other server.
MAX_OUTAGE_SECONDS = 30
# The time within which Patroni must reach etcd again after an outage.
RECONNECT_SECONDS = 25


@dataclass(frozen=True)
class Settings:
    """The command-line options. The partner is the other server."""

    name: str
    data: str
    leader_key: str
    client_url: str
    peer_url: str
    patroni_url: str
    partner_client_url: str
    partner_peer_url: str
    partner_patroni_url: str


@dataclass(frozen=True)
class Member:
    id: str
    name: str
    peer_url: str
    is_learner: bool


def load_tls() -> ssl.SSLContext:
    """Each request calls this, because the certificates can be renewed at any time."""
    return mutual_tls(f"{PKI}/ca.crt", f"{PKI}/etcd.crt", f"{PKI}/etcd.key", needs_root=True)


def fetch(url: str) -> tuple[int, bytes] | None:
    """Returns the status and body of the response, or None if there is no response."""
    tls = load_tls()
    with suppress(OSError, HTTPException), http_request("GET", url, REQUEST_SECONDS, tls) as response:
        return response.status, response.read()
    return None


def has_quorum(client_url: str) -> bool:
    response = fetch(f"{client_url}/health")
    return response is not None and response[0] == 200


def patroni_status(url: str) -> Json:
    tls = load_tls()
    with suppress(OSError):
        return request_patroni(f"{url}/patroni", tls, REQUEST_SECONDS)
    return {}


def list_members(peer_url: str) -> list[Member]:
    response = fetch(f"{peer_url}/members")
    if response is None:
        raise Failure(f"etcd does not respond at {peer_url}")
    return [
        Member(f"{row['id']:x}", row.get("name", ""), row["peerURLs"][0], row.get("isLearner", False))
        for row in json.loads(response[1])
    ]


def is_command_running(command: str) -> bool:
    """Returns whether this hacluster command holds the node's lock."""
    with suppress(FileNotFoundError):
        pid, _, holder = (RUN / "holder").read_text().partition(" ")
        return f", hacluster {command}" in holder and Path("/proc", pid).exists()
    return False


@contextmanager
def node_lock() -> Iterator[None]:
    """Keeps hacluster off this node. Raises BlockingIOError if a command is running."""
    RUN.mkdir(mode=0o755, exist_ok=True)
    with open(os.open(RUN / "lock", os.O_CREAT, 0o600)) as lock:
        # `patch` holds the lock while it waits for the rebooted node to rejoin.
        if not is_command_running("patch"):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield


class PairMonitor:
    """Watches both servers from one of them, and changes etcd's membership when a server leaves or returns."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.marker = Path(settings.data, "member/rebuilt")
        self.last_contact = 0.0
        self.next_invitation = 0.0
        self.last_outage: float | None = None

    def poll(self) -> None:
        settings = self.settings
        if is_command_running("failover"):
            self.last_contact = 0.0
            return
        if has_quorum(settings.client_url):
            self.last_contact = time.time()
            if self.marker.exists():
                self.admit_partner()
            self.restart_stuck_patroni()
            return
        self.last_outage = time.time()
        with ThreadPoolExecutor() as pool:
            own_quorum = pool.submit(has_quorum, settings.client_url)
            partner_quorum = pool.submit(has_quorum, settings.partner_client_url)
            partner_patroni = pool.submit(fetch, f"{settings.partner_patroni_url}/liveness")
        if own_quorum.result():
            return
        if partner_quorum.result():
            self.last_contact = 0.0
            self.join_partner()
        elif partner_patroni.result() is not None:
            # Patroni's failsafe mode keeps the primary writable while only etcd is down.
            self.last_contact = time.time()
        elif MIN_OUTAGE_SECONDS <= time.time() - self.last_contact <= MAX_OUTAGE_SECONDS:
            self.continue_alone()

    def continue_alone(self) -> None:
        """Rebuilds etcd without the partner if this server holds the leader lock."""
        settings = self.settings
        voters = {member.peer_url for member in list_members(settings.peer_url) if not member.is_learner}
        if voters != {settings.peer_url, settings.partner_peer_url}:
            return
        holder = etcdctl(settings.client_url, "get", settings.leader_key, "--consistency=s", "--print-value-only")
        if holder == settings.name:
            print("the other server is unreachable: rebuilding etcd without it", flush=True)
            # keepalived keeps the VIP here while the rebuild restarts Patroni.
            RUN.mkdir(mode=0o755, exist_ok=True)
            (RUN / "continuing-alone").write_text(Path("/proc/uptime").read_text())
            run(REBUILD, "rebuild", settings.name, timeout=60)

    def restart_stuck_patroni(self) -> None:
        """Restarts Patroni if it has not recovered from the last outage."""
        if self.last_outage is None or time.time() < self.last_outage + RECONNECT_SECONDS:
            return
        own, partner = patroni_status(self.settings.patroni_url), patroni_status(self.settings.partner_patroni_url)
        # A token of the replaced etcd cluster blocks Patroni's requests.
        is_blocked = own.get("dcs_last_seen", self.last_outage) < self.last_outage
        if not is_blocked and own.get("state") != "running":
            return
        self.last_outage = None
        # Patroni checks only once whether to rewind, and then misses a divergence of a single shutdown checkpoint.
        if own.get("role") == "replica" and own.get("timeline", 0) < partner.get("timeline", 0):
            print("PostgreSQL is still on an old timeline: restarting it", flush=True)
            run("systemctl", "try-restart", "--no-block", "patroni.service", timeout=60)
        elif is_blocked:
            print("Patroni has not reconnected to etcd: restarting it while PostgreSQL keeps running", flush=True)
            run("systemctl", "kill", "--kill-who=main", "--signal=KILL", "patroni.service", timeout=60)

    def admit_partner(self) -> None:
        """Invites the partner to the rebuilt cluster, and gives it a vote once it has caught up."""
        settings = self.settings
        members = list_members(settings.peer_url)
        partner = next((member for member in members if member.peer_url == settings.partner_peer_url), None)
        if partner and not partner.is_learner:
            self.marker.unlink()
            print(f"{partner.name} has rejoined etcd", flush=True)
        elif time.monotonic() >= self.next_invitation:
            lease = json.loads(etcdctl(settings.client_url, "lease", "grant", str(INVITATION_SECONDS), "-w", "json"))
            etcdctl(settings.client_url, "put", INVITATION, settings.partner_peer_url, f"--lease={lease['ID']:x}")
            self.next_invitation = time.monotonic() + INVITATION_SECONDS / 3
        elif partner and partner.name:
            etcdctl(settings.client_url, "member", "promote", partner.id)

    def may_run_alone(self) -> bool:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text()
        return self.marker.exists() and self.marker.read_text() == boot

    def join_partner(self) -> None:
        """Joins the partner's cluster as a learner, if invited."""
        settings, url = self.settings, self.settings.partner_client_url
        # If both servers have continued alone, only the operator can choose between them.
        if self.may_run_alone() or etcdctl(url, "get", INVITATION, "--print-value-only") != settings.peer_url:
            return
        with node_lock():
            members = list_members(settings.partner_peer_url)
            own = next((member for member in members if member.peer_url == settings.peer_url), None)
            if own and not own.is_learner:
                return
            print("the other server has continued alone: joining its etcd cluster", flush=True)
            run(REBUILD, "retire", settings.name, timeout=60)
            if own:
                etcdctl(url, "member", "remove", own.id)
            etcdctl(url, "member", "add", settings.name, "--learner", f"--peer-urls={settings.peer_url}")
            others = ",".join(f"{member.name}={member.peer_url}" for member in members if member != own)
            (RUN / f"etcd-{settings.name}.initial").write_text(
                f"ETCD_INITIAL_CLUSTER={others},{settings.name}={settings.peer_url}\n"
                "ETCD_INITIAL_CLUSTER_STATE=existing\n"
                f"ETCD_INITIAL_ADVERTISE_PEER_URLS={settings.peer_url}\n"
            )
            run("systemctl", "start", f"etcd-patroni@{settings.name}.service", timeout=60)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for field in fields(Settings):
        parser.add_argument("--" + field.name.replace("_", "-"), required=True)
    monitor = PairMonitor(Settings(**vars(parser.parse_args())))
    while True:
        try:
            monitor.poll()
        except BlockingIOError:
            print("waiting for a hacluster command to release this node", flush=True)
        except (Failure, OSError, ValueError, subprocess.TimeoutExpired) as error:
            print(error, flush=True)
        time.sleep(1)


if __name__ == "__main__":
    main()
