#!/usr/bin/python3 -I
"""Managed by hacluster. Releases the leader lock early if no synchronous standby can reach the primary's machine.

The votes and the firewall rule decide only how soon a failover starts. Its safety rests on the transaction in `release`
and on `patroni-promotion`, which waits until every synchronous standby has detached from the former primary.

Argument: the settings file.
"""

# {% include "python/embed_hacluster_clients.j2" %}

import errno
import json
import os
import socket
import sys
import threading
import time
from collections import deque
from contextlib import suppress
from pathlib import Path

from hacluster_clients import FENCED_KEY, EtcdKey, PatroniKeys, notify_systemd, patroni_config, voters_of
from hacluster_node import Failure, Json, capture, exit_on, read_object

PROBE_INTERVAL = 0.25
ECHO_REQUEST = b"\x08\x00\x8f\x9e\x68\x61\x00\x00"
ECHO_REPLY = b"\x00\x00\x97\x9e\x68\x61\x00\x00"
VOTE_SECONDS = 5
# After this time, the leader lock is about to expire anyway.
ACTIVE_SECONDS = 30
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
        with suppress(OSError):
            self.pings.sendto(ECHO_REQUEST, (self.address, 0))


def reset_connections(addresses: list[str], ports: list[int], *options: str) -> None:
    """Makes Patroni's requests to these addresses fail at once, instead of after their timeouts."""
    script = NO_RULES + (RULES % (",".join(addresses), ",".join(map(str, ports))) if addresses else "")
    if (result := capture("nft", *options, script)).returncode:
        raise Failure(f"nft failed: {result.stdout.strip()}")


def obstacle(keys: dict[str, EtcdKey]) -> str | None:
    """Returns why the leader lock must be left to expire."""
    leader = keys["leader"]
    config, sync, failover = (json.loads(keys[name].value or "{}") for name in ("config", "sync", "failover"))
    commit = str(config.get("postgresql", {}).get("parameters", {}).get("synchronous_commit", "on")).lower()
    if config.get("synchronous_mode") != "quorum" or commit in ("off", "false", "no", "0", "local"):
        return "quorum commit is off"
    if config.get("pause") or config.get("standby_cluster") or failover:
        return "the cluster is paused, in a switchover, or a standby region"
    if sync.get("leader") != leader.value or not voters_of(sync):
        return "it has no synchronous standby"
    # In the loop in which Patroni takes the lock, it reads /sync again without checking the lock. That loop has ended
    # once the member has updated its own key.
    if keys[f"members/{leader.value}"].revision < leader.created:
        return "it has only just taken the lock"
    return None


def release(etcd: PatroniKeys, keys: dict[str, EtcdKey]) -> bool:
    """Deletes the lock if all voters have voted. Rewriting /sync fails the primary's attempt to commit without them."""
    leader, sync = keys["leader"].value, keys["sync"].value
    votes = [f"fence/{voter}/{leader}" for voter in voters_of(json.loads(sync))]
    if not all(keys[vote].revision for vote in votes):
        return False
    unchanged = {name: keys[name].revision for name in ["leader", "sync", "config", "failover", *votes]}
    lease = etcd.grant_lease(int(json.loads(keys["config"].value).get("ttl", 30)))
    # Patroni's cache receives the changes one by one, and must not show the new /sync beside the old lock.
    return etcd.commit(unchanged, etcd.delete("leader"), etcd.put("sync", sync), etcd.put(FENCED_KEY, leader, lease))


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

    def log(self, message: str) -> None:
        if message not in self.logged:
            self.logged.add(message)
            print(message, flush=True)

    def is_suspect(self, peer: Peer) -> bool:
        """The preparations begin shortly before the vote."""
        return bool(-0.75 <= peer.silence - self.settings["timeout"] < ACTIVE_SECONDS)

    def probe_forever(self) -> None:
        while True:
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
            if peer not in self.suspects or peer.silence < self.settings["timeout"]:
                if self.votes.pop(peer, None):
                    etcd.commit({}, etcd.delete(key))
            elif time.monotonic() - self.votes.get(peer, 0) > 2:
                self.log(f"{peer.name} is unreachable")
                etcd.commit({}, etcd.put(key, "", etcd.grant_lease(VOTE_SECONDS)))
                self.consider_release(etcd, peer)
                self.votes[peer] = time.monotonic()

    def consider_release(self, etcd: PatroniKeys, peer: Peer) -> None:
        keys = etcd.get_all()
        if keys["leader"].value != peer.name:
            return
        if reason := obstacle(keys):
            self.log(f"not releasing the leader lock of {peer.name}: {reason}")
        elif peer.silence >= self.settings["timeout"] and release(etcd, keys):
            self.log(f"released the leader lock of {peer.name}, which no synchronous standby could reach")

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
    prober = threading.Thread(target=agent.probe_forever, daemon=True)
    prober.start()
    while prober.is_alive():
        notify_systemd(b"READY=1\nWATCHDOG=1")
        agent.wakeup.wait(5)
        agent.wakeup.clear()
        agent.act()
    raise Failure("the probes have stopped")


if __name__ == "__main__":
    with exit_on(Failure):
        main(read_object(sys.argv[1]))
