"""Reads and changes the role of this node's region.

The role is stored in Patroni's dynamic configuration. A primary region has no `standby_cluster`. A
fenced region has one that leads nowhere, so it is read-only and Patroni cannot rewind its data.
`promotion.epoch` grows with each promotion, and the region with the highest epoch may accept writes.
A standby region stores the highest epoch of the others in `promotion.highest_seen_epoch`.
"""

import contextlib
import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from hacluster_node.common import Failure, Json, attempts, exit_on, read_object, run
from hacluster_node.network import mutual_tls
from hacluster_node.postgres.client import run_sql

from .client import request_patroni

TLS = "/etc/patroni/tls"
LOCAL = "127.0.0.1"
NO_UPSTREAM = {"host": LOCAL, "port": 1}
# The exit status with which `may-promote` refuses. A crash must not prevent a failover.
REFUSED = 3
GUARD_SECONDS = 3
SLOT_SECONDS = 20
PEER_SECONDS = 2
CHANGE_SECONDS = 240


ERRORS = (Failure, OSError, ValueError, subprocess.SubprocessError)


def epoch(config: Json) -> int:
    return int(config.get("promotion", {}).get("epoch", 0))


def is_following(config: Json) -> bool:
    upstream = config.get("standby_cluster")
    return upstream is not None and upstream.get("port") != NO_UPSTREAM["port"]


def wait_until(condition: Callable[[], object], failure: str, seconds: int = CHANGE_SECONDS) -> None:
    cause = ""
    for _ in attempts(seconds, 0.3):
        try:
            if condition():
                return
        except ERRORS as error:
            cause = f": {error}"
    raise Failure(f"{failure} within {seconds} s{cause}")


def is_sending_wal(postmaster: str) -> bool:
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            title = (process / "cmdline").read_bytes()
            is_sender = b" walsender " in title or b" archiver" in title
            if is_sender and f"PPid:\t{postmaster}\n" in (process / "status").read_text():
                return True
    return False


class Region:
    def __init__(self) -> None:
        self.settings = read_object("/etc/patroni/region.json")
        self.tls = mutual_tls(f"{TLS}/ca.crt", f"{TLS}/patroni.crt", f"{TLS}/patroni.key", needs_root=True)

    def request(self, path: str, address: str = LOCAL, patch: Json | None = None) -> Json:
        timeout = 10 if address == LOCAL else PEER_SECONDS
        url = f"https://{address}:{self.settings['rest_port']}{path}"
        return request_patroni(url, self.tls, timeout, patch, self.settings["password"])

    def configure(self, **patch: object) -> None:
        wait_until(lambda: self.request("/config", patch=patch), "cannot change Patroni's configuration", 20)

    def run(self, program: str, *arguments: str) -> str:
        command = [f"{self.settings['bin']}/{program}", *arguments]
        return run(*command, cwd="/", env={"LC_ALL": "C"}, timeout=CHANGE_SECONDS).strip()

    def query(self, statement: str) -> str:
        return run_sql(self.settings["port"], statement, options="-c statement_timeout=0", timeout=CHANGE_SECONDS)

    def other_configs(self) -> list[tuple[str, Json]]:
        """Returns the address and dynamic configuration of each responding member of the other regions."""

        def fetch(address: str) -> tuple[str, Json]:
            try:
                return address, self.request("/config", address)
            except ERRORS:
                return address, {}

        addresses = [address for region in self.settings["regions"] for address in region["members"]]
        with ThreadPoolExecutor(len(addresses)) as pool:
            return [(address, config) for address, config in pool.map(fetch, addresses) if config]

    def fence(self, pause: bool | None = None) -> None:
        slot = self.settings["upstream"]["primary_slot_name"]
        self.configure(standby_cluster={**NO_UPSTREAM, "primary_slot_name": slot}, pause=pause)

    def is_superseded(self, others: list[tuple[str, Json]]) -> bool:
        own = self.request("/config")
        return "standby_cluster" not in own and any(epoch(other) > epoch(own) for _, other in others)

    def record_highest_epoch(self) -> None:
        """Lets a promotion of this region exceed the epoch of a region that has become unreachable."""
        highest = max((epoch(other) for _, other in self.other_configs()), default=0)
        if highest > self.request("/config").get("promotion", {}).get("highest_seen_epoch", 0):
            self.configure(promotion={"highest_seen_epoch": highest})

    def is_primary_of_same_data(self, address: str) -> bool:
        key = "database_system_identifier"
        try:
            return bool(self.request("/primary", address)[key] == self.request("/patroni")[key])
        except ERRORS:
            return False

    def may_promote(self) -> None:
        """Runs in Patroni's pre_promote hook, which also runs before a rebooted primary accepts writes."""
        others, config = self.other_configs(), self.request("/config")
        own = epoch(config)
        # Equal epochs occur if a standby region has lost the configuration in its etcd.
        rivals = [address for address, other in others if "standby_cluster" not in other and epoch(other) == own]
        is_superseded = any(epoch(other) > own for _, other in others)
        # The guard may have fenced the region after Patroni decided to promote this member.
        if "standby_cluster" in config or is_superseded or any(map(self.is_primary_of_same_data, rivals)):
            print("refusing to promote this member: another region is the primary", file=sys.stderr)
            sys.exit(REFUSED)

    def maintain_slots(self, is_standby: bool) -> None:
        """Releases the WAL that unused slots retain in a standby region, and drops invalidated slots.

        Patroni creates a dropped slot again.
        """
        unused = f"pg_replication_slots where slot_name in ({self.slot_names()}) and not active"
        self.query(f"select pg_drop_replication_slot(slot_name) from {unused} and wal_status = 'lost'")
        if is_standby:
            self.query(
                f"select pg_replication_slot_advance(slot_name, redo_lsn) from pg_control_checkpoint(), {unused}"
                " and restart_lsn < redo_lsn and pg_is_in_recovery()"
            )

    def wake_rewound_regions(self) -> None:
        """Writes a WAL record if a standby region has connected recently.

        After pg_rewind, a node needs WAL beyond the primary's insert position, which an idle primary never sends.
        """
        self.query(
            "set synchronous_commit = local; select txid_current()"
            " from pg_replication_slots join pg_stat_replication on pid = active_pid"
            f" where slot_name in ({self.slot_names()}) and backend_start > now() - interval '10 min'"
            " and not pg_is_in_recovery()"
        )

    def slot_names(self) -> str:
        return ", ".join(f"'{region['slot']}'" for region in self.settings["regions"])

    def stop_writes(self) -> None:
        """Fences the region after a clean shutdown of its primary. Prints the location of the last WAL record.

        Patroni itself would use an immediate shutdown, which does not send the remaining WAL to the standbys.
        """
        self.query("checkpoint")
        self.fence(pause=True)
        try:
            wait_until(lambda: self.request("/patroni").get("pause"), "Patroni did not pause", 60)
            self.shut_down()
            location = self.control_data("Latest checkpoint location")
        finally:
            self.configure(pause=None)
        print(location)

    def shut_down(self) -> None:
        data = self.settings["data"]
        postmaster = Path(data, "postmaster.pid").read_text().split()[0]
        self.run("pg_ctl", "stop", "-D", data, "-m", "fast", "--no-wait")
        wait_until(
            lambda: self.control_data("Database cluster state") == "shut down" and not is_sending_wal(postmaster),
            "PostgreSQL did not shut down cleanly",
        )
        # A client that lost the VIP while it was connecting keeps the postmaster alive for another minute.
        with contextlib.suppress(Failure):
            self.run("pg_ctl", "stop", "-D", data, "-m", "immediate")

    def control_data(self, label: str) -> str:
        lines = self.run("pg_controldata", self.settings["data"]).splitlines()
        return dict(line.split(":", 1) for line in lines)[label].strip()

    def wait_for_replay(self, location: str) -> None:
        statement = f"select pg_last_wal_replay_lsn() > '{location}'"
        wait_until(lambda: self.query(statement) == "t", f"the WAL up to {location} was not replayed", 60)

    def promote(self, new_epoch: str, timeline: str) -> None:
        self.configure(standby_cluster=None, promotion={"epoch": int(new_epoch), "timeline": int(timeline)})

    def follow(self) -> None:
        upstream = self.settings["upstream"]
        # After `dr demote --reinit`, Patroni has only just started.
        wait_until(lambda: self.request("/config"), "Patroni did not respond", 60)
        self.record_highest_epoch()
        self.configure(standby_cluster={"recovery_min_apply_delay": None, **upstream})
        wait_until(lambda: self.has_upstream(upstream), "Patroni did not load the new upstream", 60)

    def has_upstream(self, upstream: Json) -> bool:
        config = self.request("/config")
        keys = [*upstream, "recovery_min_apply_delay"]
        return not is_following(config) or all(config["standby_cluster"].get(key) == upstream.get(key) for key in keys)


def guard() -> None:
    """Fences the region as soon as another region reports a later promotion."""
    last_error, slots_due = "", 0.0
    while True:
        try:
            # Reading the files again picks up new addresses, passwords and certificates.
            region = Region()
            is_standby = "standby_cluster" in region.request("/config")
            if not is_standby and region.is_superseded(region.other_configs()):
                print("fencing this region: another region was promoted", file=sys.stderr)
                region.fence()
            elif time.monotonic() > slots_due:
                slots_due = time.monotonic() + SLOT_SECONDS
                region.maintain_slots(is_standby)
                region.wake_rewound_regions()
            elif is_standby:
                region.record_highest_epoch()
            last_error = ""
        except ERRORS as error:
            if str(error) != last_error:
                print(error, file=sys.stderr)
            last_error = str(error)
        time.sleep(GUARD_SECONDS)


def main(arguments: list[str]) -> None:
    # A lost SSH session must not leave Patroni paused.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    region = Region()
    match arguments:
        case ["guard"]:
            guard()
        case ["may-promote"]:
            region.may_promote()
        case ["fence"]:
            region.fence()
        case ["stop-writes"]:
            region.stop_writes()
        case ["wait-for-replay", location]:
            region.wait_for_replay(location)
        case ["promote", new_epoch, timeline]:
            region.promote(new_epoch, timeline)
        case ["checkpoint"]:
            region.query("checkpoint")
        case ["follow"]:
            region.follow()
        case ["has-upstream", upstream]:
            sys.exit(not region.has_upstream(json.loads(upstream)))
        case ["update-upstream"]:
            if is_following(region.request("/config")):
                region.follow()
        case _:
            sys.exit("this program is run by hacluster; use `hacluster dr`")


if __name__ == "__main__":
    with exit_on(*ERRORS):
        main(sys.argv[1:])
