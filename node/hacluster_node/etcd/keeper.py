"""Removes the votes of dead members from etcd, so that the others tolerate another failure.

The leader's node removes a member, and a removed member's node adds it again. Both changes need a quorum.
"""

import binascii
import json
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure, Json, apply_lock, execute, read_object, run

from .client import PKI, etcdctl, member_states

CERTIFICATE = f"{PKI}/etcd-keeper"
# Has a key for each member that may join again.
EVICTED = "/hacluster/out/"
DEAD_SECONDS = 60
INTERVAL = 10


def tolerated_failures(alive: int, voters: int) -> int:
    return alive - (voters // 2 + 1)


def voters_to_evict(voters: set[int], alive: set[int]) -> set[int]:
    """Returns the dead voters, if the others have a quorum and tolerate more failures without them."""
    count = len(voters & alive)
    return voters - alive if 0 <= tolerated_failures(count, len(voters)) < tolerated_failures(count, count) else set()


class Keeper:
    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.peer_urls = dict(member.split("=") for member in settings["initial_cluster"].split(","))
        self.last_seen: dict[int, float] = {}
        self.leader_url = ""

    def call(self, *arguments: str, form: str = "json") -> Any:
        output = etcdctl(self.leader_url, *arguments, f"--write-out={form}", certificate=CERTIFICATE)
        return json.loads(output) if form == "json" else output

    def values(self, prefix: str) -> dict[str, bytes]:
        rows = self.call("get", "--prefix", prefix).get("kvs", [])
        return {binascii.a2b_base64(row["key"]).decode(): binascii.a2b_base64(row.get("value", "")) for row in rows}

    def evict(self, members: list[Json], now: float) -> None:
        alive = {one["ID"] for one in members if now - self.last_seen.setdefault(one["ID"], now) < DEAD_SECONDS}
        dead = voters_to_evict({one["ID"] for one in members if not one.get("isLearner")}, alive)
        for member in (one for one in members if one["ID"] in dead):
            with apply_lock():
                self.call("put", EVICTED + member["name"], "")
                self.call("member", "remove", f"{member['ID']:x}")
            print(f"{member['name']} was unreachable for {DEAD_SECONDS} s, and has lost its vote", flush=True)

    def join_as_learner(self, name: str, data: Path) -> None:
        unit, url = f"etcd-patroni@{name}.service", self.peer_urls[name]
        run("systemctl", "stop", unit)
        run("rm", "-rf", data)
        members = self.call("member", "add", name, "--learner", f"--peer-urls={url}")["members"]
        cluster = ",".join(f"{one.get('name') or name}={peer}" for one in members for peer in one["peerURLs"])
        Path(f"/run/hacluster/etcd-{name}.initial").write_text(
            f"ETCD_INITIAL_CLUSTER={cluster}\nETCD_INITIAL_CLUSTER_STATE=existing\nETCD_INITIAL_ADVERTISE_PEER_URLS={url}\n"
        )
        # The unit may have reached its start limit while the member was evicted.
        execute("systemctl", "reset-failed", unit)
        run("systemctl", "start", "--no-block", unit)
        print(f"{name} joins again", flush=True)

    def advance_rejoin(self, name: str, members: list[Json]) -> None:
        member = next((one for one in members if self.peer_urls[name] in one["peerURLs"]), None)
        data = Path(self.settings["data"], name, "member")
        if not member:
            with apply_lock():
                self.join_as_learner(name, data)
        elif not member.get("isLearner"):
            self.call("del", EVICTED + name)
            print(f"{name} has a vote again", flush=True)
        elif (data / "wal").exists():
            # With JSON output, etcdctl 3.5 crashes after the promotion.
            self.call("member", "promote", f"{member['ID']:x}", form="simple")
        else:
            # The learner's start has failed or was interrupted.
            self.call("member", "remove", f"{member['ID']:x}")

    def check(self) -> None:
        states, now = member_states(self.settings["endpoints"], CERTIFICATE), time.monotonic()
        self.last_seen |= {state["id"]: now for state in states}
        if not (leaders := [state for state in states if state.get("leader") == state["id"]]):
            return
        # A leader that the others have replaced has an older term.
        leader, config, own = (
            max(leaders, key=lambda state: state["raftTerm"]),
            self.settings["config_key"],
            self.settings["members"],
        )
        self.leader_url = leader["url"]
        if json.loads(self.values(config).get(config, "{}")).get("pause"):
            return
        members = self.call("member", "list")["members"]
        evicted = {key.removeprefix(EVICTED) for key in self.values(EVICTED)}
        for name in evicted.intersection(own):
            self.advance_rejoin(name, members)
        if any(member["ID"] == leader["id"] and member["name"] in own for member in members):
            for name in evicted - self.peer_urls.keys():
                self.call("del", EVICTED + name)
            self.evict(members, now)


if __name__ == "__main__":
    keeper = Keeper(read_object("/etc/hacluster/etcd-keeper.json"))
    Path("/run/hacluster").mkdir(mode=0o755, exist_ok=True)
    while True:
        time.sleep(INTERVAL)
        try:
            with suppress(BlockingIOError):
                keeper.check()
        except (Failure, OSError, ValueError) as error:
            print(error, flush=True)
