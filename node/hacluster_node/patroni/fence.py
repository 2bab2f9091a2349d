"""Releases the leader lock early if the primary's machine is unreachable or frozen.

The votes and the firewall rule decide only how soon a failover starts. Its safety rests on the transaction that
releases the lock, and on `patroni-promotion`, which waits until the former primary cannot get a commit confirmed.

Argument: the settings file.
"""

import errno
import json
import os
import socket
import struct
import sys
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path

from hacluster_node.common import Failure, Json, capture, exit_on, read_object
from hacluster_node.network import http_request, verifying_tls
from hacluster_node.postgres.wal_activity import WalActivity
from hacluster_node.systemd import notify_systemd
from hacluster_node.vip.router import database_router

from .client import PATRONI_CA, patroni_config
from .keys import EtcdKey, PatroniKeys, SyncState

PROBE_INTERVAL = 0.25
ECHO_REQUEST = b"\x08\x00\x8f\x9e\x68\x61\x00\x00"
ECHO_REPLY = b"\x00\x00\x97\x9e\x68\x61\x00\x00"
VOTE_SECONDS = 5
# A member that has been silent for this long is ignored, once etcd shows that it does not hold the leader lock.
ACTIVE_SECONDS = 30
# A fenced primary has given up the VIP after this time.
OVERLAP_SECONDS = 30
ETH_P_ARP = 0x0806
NO_RULES = "add table ip hacluster_fence; delete table ip hacluster_fence\n"
RULES = """table ip hacluster_fence {
    chain output { type filter hook output priority -1; ip daddr { %s } tcp dport { %s } reject with tcp reset; }
}"""


class Peer:
    """Probes the kernel of another member, with a ping and then, in case ICMP is filtered, with a TCP handshake."""

    def __init__(self, name: str, address: str, port: int) -> None:
        self.name, self.address, self.port = name, address, port
        # The sum of the intervals without a response. A pause of this process does not add to it.
        self.silence = 0.0
        self.is_frozen = self.is_ignored = False
        self.pings = socket.socket(socket.AF_INET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_ICMP)
        self.handshakes: deque[socket.socket] = deque()

    def has_echo(self) -> bool:
        found = False
        with suppress(OSError):
            for _ in range(500):
                packet, (sender, _) = self.pings.recvfrom(100)
                found |= sender == self.address and packet.endswith(ECHO_REPLY)
        return found

    def has_response(self, handshake: socket.socket) -> bool:
        return handshake.connect_ex((self.address, self.port)) in (0, errno.EISCONN, errno.ECONNREFUSED)

    def probe(self) -> None:
        is_alive = self.has_echo() or any(map(self.has_response, self.handshakes))
        while len(self.handshakes) > (0 if is_alive else 3):
            self.handshakes.popleft().close()
        if not is_alive:
            self.handshakes.append(socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
            is_alive = self.has_response(self.handshakes[-1])
        self.silence = 0 if is_alive else self.silence + PROBE_INTERVAL
        self.is_ignored &= not is_alive
        with suppress(OSError):
            self.pings.sendto(ECHO_REQUEST, (self.address, 0))

    def ignores_requests(self, rest_port: int, timeout: float) -> bool:
        """Returns whether the kernel responds and Patroni does not. A refused connection is a response."""
        try:
            url = f"https://{self.address}:{rest_port}/liveness"
            with http_request("GET", url, timeout, verifying_tls(PATRONI_CA)) as response:
                response.read()
        except (OSError, HTTPException) as error:
            return isinstance(error, TimeoutError) and not self.silence
        return False


def reset_connections(addresses: list[str], ports: list[int], *options: str) -> None:
    """Makes Patroni's requests to these addresses fail at once, instead of after their timeouts."""
    script = NO_RULES + (RULES % (",".join(addresses), ",".join(map(str, ports))) if addresses else "")
    if (result := capture("nft", *options, script)).returncode:
        raise Failure(f"nft failed: {result.stdout.strip()}")


def announce_vip() -> None:
    """Sends a gratuitous ARP request if this node holds the database VIP."""
    if not (router := database_router()) or not router.is_held():
        return
    with suppress(OSError), socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((router.interface, 0))
        mac, vip = link.getsockname()[4], socket.inet_aton(router.address)
        request = struct.pack("!HHBBH6s4s6s4s", 1, 0x0800, 6, 4, 1, mac, vip, b"", vip)
        link.sendto(request, (router.interface, ETH_P_ARP, 0, 0, b"\xff" * 6))


def obstacle(keys: dict[str, EtcdKey]) -> str | None:
    """Returns why the leader lock must be left to expire."""
    leader = keys["leader"]
    config, sync = json.loads(keys["config"].value or "{}"), SyncState.parse(keys["sync"])
    commit = str(config.get("postgresql", {}).get("parameters", {}).get("synchronous_commit", "on")).lower()
    if config.get("synchronous_mode") != "quorum" or commit in ("off", "false", "no", "0", "local"):
        return "quorum commit is off"
    if config.get("pause") or config.get("standby_cluster"):
        return "the cluster is paused, or a standby region"
    if sync.leader != leader.value or not sync.voters:
        return "it has no synchronous standby"
    # In the loop in which Patroni takes the lock, it reads /sync again without checking the lock. That loop has ended
    # once the member has updated its own key.
    if keys[f"members/{leader.value}"].revision < leader.created:
        return "it has only just taken the lock"
    return None


def release(etcd: PatroniKeys, keys: dict[str, EtcdKey], failed: set[str]) -> bool:
    """Deletes the lock if all voters but the `failed` ones have voted, and the primary cannot commit without them."""
    sync = SyncState.parse(keys["sync"])
    votes = [f"fence/{voter}/{keys['leader'].value}" for voter in sync.voters - failed]
    return len(votes) > sync.quorum and all(keys[vote].revision for vote in votes) and etcd.release_lock(keys, *votes)


class Agent:
    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.peers = [Peer(name, address, settings["port"]) for name, address in settings["peers"].items()]
        self.wakeup = threading.Event()
        self.suspects: list[Peer] = []
        # The time of the latest vote against each member.
        self.votes: dict[Peer, float] = {}
        self.session: PatroniKeys | None = None
        self.logged: set[str] = set()
        self.standby_at = float("-inf")

    def log(self, message: str) -> None:
        if message not in self.logged:
            self.logged.add(message)
            print(message, flush=True)

    def has_failed(self, peer: Peer, margin: float = 0) -> bool:
        return peer.is_frozen or bool(peer.silence + margin >= self.settings["timeout"])

    def is_suspect(self, peer: Peer) -> bool:
        """The preparations begin shortly before the vote."""
        return self.has_failed(peer, 0.75) and not peer.is_ignored

    def find_frozen_peers(self) -> None:
        """Queries the other members' Patroni while no WAL arrives, although a primary commits every two seconds."""
        standby_signal, timeout = Path(self.settings["standby_signal"]), self.settings["timeout"]
        wal, silence = WalActivity(standby_signal.parent), 0.0
        while True:
            time.sleep(0.5)
            silence = 0 if not standby_signal.exists() or wal.has_advanced(may_scan=silence >= 2) else silence + 0.5
            if silence < timeout:
                continue
            with ThreadPoolExecutor() as pool:
                peers = [peer for peer in self.peers if not peer.silence]
                verdicts = pool.map(lambda peer: peer.ignores_requests(self.settings["rest_port"], timeout + 2), peers)
                frozen = [peer for peer, is_frozen in zip(peers, verdicts, strict=True) if is_frozen]
            if wal.has_advanced():
                silence = 0
                continue
            # The firewall rule against a suspect hides its recovery, so the verdict lasts only as long as a vote.
            for peer in frozen:
                peer.is_frozen = True
            time.sleep(VOTE_SECONDS if frozen else 1)
            for peer in frozen:
                peer.is_frozen = False

    def defend_vip(self) -> None:
        """Clients that still reach a fenced primary follow its ARP packets, and would stay with it for 30 s."""
        if os.path.exists(self.settings["standby_signal"]):
            self.standby_at = time.monotonic()
        elif time.monotonic() - self.standby_at < OVERLAP_SECONDS:
            announce_vip()

    def probe_forever(self) -> None:
        while True:
            self.defend_vip()
            for peer in self.peers:
                peer.probe()
            if self.suspects or any(map(self.is_suspect, self.peers)):
                self.wakeup.set()
            time.sleep(PROBE_INTERVAL)

    def update_suspects(self) -> None:
        is_standby = os.path.exists(self.settings["standby_signal"])
        suspects = [peer for peer in self.peers if is_standby and self.is_suspect(peer)]
        if suspects == self.suspects:
            return
        self.suspects, ports = suspects, self.settings["reset_ports"]
        self.logged.clear()
        reset_connections([peer.address for peer in suspects], ports)
        if suspects:
            # Patroni's watch on etcd is idle, so the rule alone would end it only at the next loop.
            capture("ss", "-tKn", " or ".join(f"dst {peer.address}:{port}" for peer in suspects for port in ports))

    def update_votes(self, etcd: PatroniKeys) -> None:
        for peer in self.peers:
            key = f"fence/{self.settings['name']}/{peer.name}"
            if peer not in self.suspects or not self.has_failed(peer):
                if self.votes.pop(peer, None):
                    etcd.commit({}, etcd.delete(key))
            elif time.monotonic() - self.votes.get(peer, 0) > 2:
                self.log(f"{peer.name} is {'frozen' if peer.is_frozen else 'unreachable'}")
                etcd.commit({}, etcd.put(key, "", etcd.grant_lease(VOTE_SECONDS)))
                self.consider_release(etcd, peer)
                self.votes[peer] = time.monotonic()

    def consider_release(self, etcd: PatroniKeys, peer: Peer) -> None:
        keys = etcd.get_all()
        failed = {other.name for other in self.peers if self.has_failed(other)}
        if keys["leader"].value != peer.name:
            peer.is_ignored = peer.silence > ACTIVE_SECONDS
        elif reason := obstacle(keys):
            self.log(f"not releasing the leader lock of {peer.name}: {reason}")
        elif peer.name in failed and release(etcd, keys, failed):
            state = "was frozen" if peer.is_frozen else "no synchronous standby could reach"
            self.log(f"released the leader lock of {peer.name}, which {state}")

    def act(self) -> None:
        self.update_suspects()
        if not self.suspects and not self.votes:
            self.session = None
            return
        try:
            self.session = self.session or PatroniKeys(patroni_config(), 1)
            self.update_votes(self.session)
        except OSError as error:
            self.log(f"cannot vote: {error}")
            self.session = None
            self.votes.clear()


def main(settings: Json) -> None:
    hook = patroni_config()["postgresql"].get("pre_promote")
    if not hook or "patroni-promotion" not in Path(hook.split()[0]).read_text():
        raise Failure("fast failover is unsafe, because Patroni's pre_promote script does not run patroni-promotion")
    reset_connections(list(settings["peers"].values()), settings["reset_ports"], "--check")
    agent = Agent(settings)
    probers = [threading.Thread(target=task, daemon=True) for task in (agent.probe_forever, agent.find_frozen_peers)]
    for prober in probers:
        prober.start()
    while all(prober.is_alive() for prober in probers):
        notify_systemd(b"READY=1\nWATCHDOG=1")
        agent.wakeup.wait(5)
        agent.wakeup.clear()
        agent.act()
    raise Failure("the probes have stopped")


if __name__ == "__main__":
    with exit_on(Failure):
        main(read_object(sys.argv[1]))
