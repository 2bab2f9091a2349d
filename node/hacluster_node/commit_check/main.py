"""Commits on a new connection to the primary every two seconds, and acts on the result.

A primary that hangs, or that no standby can connect to, is replaced, and one that cannot hold the VIP hands over. A
server that is slow, or that returns an error, is only reported, because the cause would move to its successor. While
commits fail, the file `failure` has the reason, for `status` and the alert. `why` reads the log.
"""

import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from threading import Thread

import psutil
import psycopg2
import yaml

from hacluster_node.common import Failure, Json
from hacluster_node.patroni.client import (
    PATRONI_DIRECTORY,
    PROMOTION_MARKER,
    dynamic_config,
    has_quorum_commit,
    patroni_config,
    wake_patroni,
)
from hacluster_node.patroni.keys import PatroniKeys, own_name
from hacluster_node.systemd import notify_systemd
from hacluster_node.vip.router import database_router

from .probe import DISK_FULL, INTERVAL, TICK, CommitProbe, Diagnosis, Durations
from .reachability import CUT_OFF, is_cut_off
from .replacement import hand_over, kill_server, replace_hung_primary
from .temporary_files import guard_disk
from .voter_tracker import VoterTracker

FAILURE = Path("/run/hacluster-commit-check/failure")
RUN_LOCK = Path("/run/hacluster/lock")
REPORT_SECONDS = 3
HANG_SECONDS = 7
# keepalived starts only after the primary, so a new configuration gets this long to take effect.
NEW_VIP_SECONDS = 60


@lru_cache(maxsize=1)
def load_config(_version: int) -> Json:
    return patroni_config()


def is_run_in_progress() -> bool:
    """Taking the lock to test it could make a run fail."""
    return RUN_LOCK.exists() and f":{RUN_LOCK.stat().st_ino} " in Path("/proc/locks").read_text()


def lacks_vip() -> bool:
    router = database_router()
    return bool(
        router
        and not router.is_held()
        and time.time() - router.configured > NEW_VIP_SECONDS
        and not is_run_in_progress()
    )


class Report:
    """Publishes a failure of the commits. The log has its own times, because the journal may share a hung disk."""

    def __init__(self) -> None:
        self.is_failing = FAILURE.exists()

    def begin(self, diagnosis: Diagnosis) -> None:
        if not self.is_failing:
            print(f"cannot commit since {time.time() - diagnosis.failed_seconds:.1f}: {diagnosis.reason}", flush=True)
        self.is_failing = True
        FAILURE.with_suffix(".new").write_text(diagnosis.reason)
        FAILURE.with_suffix(".new").replace(FAILURE)

    def end(self) -> None:
        if self.is_failing:
            print(f"the failure of commits ended at {time.time():.1f}", flush=True)
            FAILURE.unlink(missing_ok=True)
        self.is_failing = False


class Server:
    """One run of this member's postmaster."""

    def __init__(self, pid: int, data: Path) -> None:
        # After a power cut, the PID in the lock file can belong to any process.
        if not Path(f"/proc/{pid}/cwd").samefile(data):
            raise psutil.NoSuchProcess(pid)
        self.postmaster, self.data = psutil.Process(pid), data
        self.probe, self.voters, self.durations = CommitProbe(self.postmaster, data), VoterTracker(), Durations()
        self.acted, self.examined_stall, self.obstacle = 0.0, 0.0, ""
        Thread(target=guard_disk, args=(self.postmaster, data), daemon=True).start()

    def act(self, config: Json, dynamic: Json, diagnosis: Diagnosis) -> None:
        # Slow commits indicate a load that also fails keepalived's check.
        without_vip = self.durations.of("vip", self.probe.is_fast and lacks_vip())
        if max(diagnosis.hung_seconds, without_vip) < HANG_SECONDS or time.monotonic() - self.acted < INTERVAL:
            return
        self.acted = time.monotonic()
        try:
            # Only a clean shutdown gives an asynchronous replica the last commits.
            if diagnosis.reason == DISK_FULL and not dynamic.get("synchronous_mode"):
                hand_over(config, DISK_FULL, needs_vip=False)
            elif diagnosis.hung_seconds:
                replace_hung_primary(config, self.postmaster, diagnosis.hung_seconds, diagnosis.reason)
            else:
                hand_over(config, "this node does not hold the VIP", needs_vip=True)
        except (Failure, OSError) as obstacle:
            if self.obstacle != str(obstacle):
                print(f"keeping this primary, because {obstacle}", flush=True)
            self.obstacle = str(obstacle)

    def diagnose_stall(self, config: Json) -> Diagnosis | None:
        """Examines each stall of replication once. A standby can take over only until Patroni has dropped it."""
        since = self.voters.stalled_since
        if not self.voters.is_blocked or since == self.examined_stall or not self.probe.is_fast:
            return None
        with suppress(OSError):
            is_at_fault, self.examined_stall = is_cut_off(config), since
            if is_at_fault:
                return Diagnosis(time.monotonic() - since, HANG_SECONDS, CUT_OFF)
        return None

    def check_primary(self, config: Json, dynamic: Json, report: Report) -> None:
        commit = self.probe.advance(config)
        diagnosis = self.diagnose_stall(config) or self.probe.diagnose()
        if diagnosis.failed_seconds >= REPORT_SECONDS:
            report.begin(diagnosis)
        elif not diagnosis.failed_seconds:
            report.end()
        self.act(config, dynamic, diagnosis)
        with suppress(OSError, psycopg2.Error):
            if commit:
                self.voters.release_commits(config, commit)
            if commit and has_quorum_commit(dynamic):
                self.voters.confirm(config, commit)

    def check_promotion(self, config: Json) -> None:
        """Kills a standby that keeps the leader lock without replaying WAL, so that Patroni releases the lock."""
        startup = next((one for one in self.postmaster.children() if "startup" in one.cmdline()[0].split()), None)
        if startup and startup.status() in (psutil.STATUS_RUNNING, psutil.STATUS_DISK_SLEEP):
            startup = None
        if self.durations.of_value("replay", startup and startup.io_counters()) < HANG_SECONDS:
            return
        keys = PatroniKeys(config, 1).get_all()
        if keys["leader"].value == own_name(config, keys):
            print("killing PostgreSQL, because its promotion makes no progress", flush=True)
            kill_server(self.postmaster)
            wake_patroni(config)
        PROMOTION_MARKER.unlink()

    def check(self, config: Json, report: Report) -> None:
        if (self.data / "standby.signal").exists():
            report.end()
            if PROMOTION_MARKER.exists():
                self.check_promotion(config)
        elif (dynamic := dynamic_config(self.data)).get("pause"):
            report.end()
        else:
            PROMOTION_MARKER.unlink(missing_ok=True)
            self.check_primary(config, dynamic, report)


def main() -> None:
    server, report = None, Report()
    while True:
        notify_systemd(b"READY=1\nWATCHDOG=1")
        time.sleep(TICK)
        try:
            config = load_config((PATRONI_DIRECTORY / "config.yml").stat().st_ctime_ns)
            data = Path(config["postgresql"]["data_dir"])
            pid = int((data / "postmaster.pid").read_text().partition("\n")[0])
            if not server or server.postmaster.pid != pid:
                server = Server(pid, data)
            if server.postmaster.status() == psutil.STATUS_ZOMBIE:
                raise psutil.ZombieProcess(pid)
            server.check(config, report)
        # PostgreSQL is not running, or its configuration is missing or damaged. Other checks report that.
        except (OSError, ValueError, LookupError, TypeError, psutil.Error, yaml.YAMLError):
            report.end()


if __name__ == "__main__":
    main()
