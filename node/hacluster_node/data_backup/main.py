"""Guards, backs up, tests and restores one data store on this node.

The state file has the key `paths` once this node is known to continue the store's history. A new disk lacks that key,
so the guard then queries the repository. The key `is_lost` exists from a refusal until a restore or an acceptance, and
`restoring` from the first change of a restore to its last.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import time
from dataclasses import asdict
from pathlib import Path
from typing import Any

from hacluster_node.common import (
    Failure,
    Json,
    Result,
    checked,
    execute,
    exit_on,
    file_lock,
    read_object,
    run,
    write_durably,
)
from hacluster_node.systemd import active_states, is_overdue, unit_property, wait_if_scheduled

from .loss import describe, has_lost_data
from .manifest import Manifest, compare, local_groups, local_users
from .paths import WORK_PREFIX, clear, has_data, move_contents, remove, work_path
from .repository import CACHE, QUERY_SECONDS, IncompleteSnapshot, MissingRepository, Repository, Snapshot

CONFIG = Path("/etc/hacluster/data")
STATE = Path("/var/lib/hacluster-data")
RUNTIME = Path("/run/hacluster-data")
# The exit status with which a `dump` command leaves the backup to another node.
NOT_THIS_NODE = 75
LIVE_ATTEMPTS = 3
# The time that a stopped service may wait for another node's lock on the repository.
STOPPED_LOCK_SECONDS = 30
# The time that `plan` and `status` wait for the repository.
PROBE_SECONDS = 4
# The time that another node has to take a backup that this node has left to it.
OTHER_NODE_SECONDS = 900
SPARE_BYTES = 1 << 30


def format_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(seconds))


class Store:
    """One store on this node. Each name in COMMANDS is a method."""

    def __init__(self, settings_file: Path) -> None:
        self.settings = read_object(settings_file)
        self.name: str = self.settings["name"]
        self.node: str = self.settings["node"]
        self.repository = Repository(self.settings["repository"])
        self.paths: dict[str, Path] = {path: Path(path).resolve() for path in self.settings["paths"]}
        self.work: Path = CACHE / "stores" / self.name
        self.state_file = STATE / f"{self.name}.json"
        self.selector = self.name if self.settings["is_replicated"] else f"{self.name} --on {self.node}"

    # The state on this node.

    def state(self) -> Json:
        state: Json = json.loads(self.state_file.read_text() or "{}") if self.state_file.exists() else {}
        return state

    def record(self, **changes: Any) -> None:
        """Updates the state durably. A value of None removes its key."""
        with self.lock("state"):
            state = {key: value for key, value in (self.state() | changes).items() if value is not None}
            write_durably(self.state_file, json.dumps(state))

    def record_paths(self, **changes: Any) -> None:
        """Records that this node has the store's current data."""
        record = describe(self.paths)
        # Such a component replaces its own files with those of another node.
        if self.settings["has_copy"]:
            record["samples"] = None
        self.record(is_lost=None, known_backup=None, **record, **changes)

    def lock(self, purpose: str = "operation") -> contextlib.AbstractContextManager[None]:
        return file_lock(RUNTIME / f"{self.name}.{purpose}.lock")

    def run_hook(self, name: str, directory: Path | None = None) -> Result:
        environment = os.environ | {"DATA_DIR": str(directory or "")}
        result = execute("sh", "-ec", self.settings[name], env=environment)
        result.args, result.stderr = [f"`{self.settings[name]}`"], result.stdout + result.stderr
        return result

    def fresh_directory(self, name: str) -> Path:
        remove(self.work / name)
        (self.work / name).mkdir(parents=True)
        return self.work / name

    # The guard.

    def manifest_of(self, backup: Snapshot, seconds: int = QUERY_SECONDS) -> Manifest:
        path = str(self.work / "manifest.json")
        return Manifest.parse(self.repository.query("dump", backup.id, path, seconds=seconds))

    def latest_backups(self, backups: list[Snapshot], seconds: int = QUERY_SECONDS) -> list[Snapshot]:
        """Returns the newest backup of this node's data, or several if the node may succeed any of their nodes.

        A node succeeds one that has left the store, unless the two had their own data side by side.
        """
        if self.settings["is_replicated"]:
            return backups[-1:]
        newest, nodes = {one.node: one for one in backups}, self.settings["nodes"]
        # Release 0.3.0 did not record the nodes of a backup.
        has_history = self.node in newest and (len(nodes) > 1 or "last_backup" in self.state())
        for one in sorted(newest.values(), key=backups.index, reverse=True):
            if one.node == self.node:
                return [one]
            if one.node not in nodes:
                peers = self.manifest_of(one, seconds).nodes or [one.node] + [self.node] * has_history
                if self.node not in peers:
                    return [newest[node] for node in peers if node in newest and node not in nodes]
        return []

    def require_finished_restore(self) -> None:
        if restoring := self.state().get("restoring"):
            raise Failure(
                f"the restore of {self.name} on {self.node} was interrupted, so its data is incomplete. "
                f"Finish it with `hacluster data restore {self.selector} --backup {restoring['backup']}`"
            )

    def require_no_backup(self) -> None:
        """Fails if the repository has a backup, which this node's data does not continue."""
        if "known_backup" not in self.state():
            self.record(is_lost=True)
            latest = self.latest_backups(self.repository.backups())
            self.record(known_backup=max((one.time for one in latest), default=None))
        if taken_at := self.state().get("known_backup"):
            has_files = "paths" not in self.state() and any(map(has_data, self.paths.values()))
            fault = "has only new files or files of unknown origin" if has_files else "has lost that data"
            raise Failure(
                f"{self.name} has a backup from {format_time(taken_at)}, but {self.node} {fault}. "
                f"Restore it with `hacluster data restore {self.selector}`, "
                f"or continue without it with `hacluster data accept {self.selector}`"
            )

    def is_current(self) -> bool:
        state = self.state()
        return (
            "paths" in state and not state.keys() & {"is_lost", "known_backup"} and not has_lost_data(self.paths, state)
        )

    def has_copy(self) -> bool:
        return bool(self.settings["has_copy"]) and self.run_hook("has_copy").returncode == 0

    def guard(self) -> None:
        """Fails if the service must not start. The repository is queried only if the data is in doubt."""
        self.require_finished_restore()
        if not self.is_current():
            if self.has_copy():
                with contextlib.suppress(OSError):
                    self.record(is_lost=None, known_backup=None)
                return
            self.require_no_backup()
        with contextlib.suppress(OSError):  # A full disk must not keep the service from starting.
            self.record_paths()

    def accept(self) -> None:
        with self.lock():
            self.require_finished_restore()
            self.record_paths()

    # Backups.

    def stop_units(self) -> None:
        patterns = (unit.replace("@.", "@*.") for unit in self.settings["units"])
        if units := [unit for unit in patterns if "*" in unit or self.is_loaded(unit)]:
            run("systemctl", "stop", *units)

    @staticmethod
    def is_loaded(unit: str) -> bool:
        return unit_property(unit, "LoadState") == "loaded"

    def running_units(self) -> list[str]:
        units = (unit for unit in self.settings["units"] if "@." not in unit)
        return [unit for unit in units if unit_property(unit, "ActiveState") in ("active", "activating", "reloading")]

    def resume(self) -> None:
        """Starts the units that a backup has stopped. systemd also runs this after a backup was killed."""
        stopped = RUNTIME / f"{self.name}.stopped"
        if stopped.exists():
            run("systemctl", "start", *stopped.read_text().split())
            stopped.unlink()

    def snapshot(self, sources: dict[str, Path], **options: int) -> str:
        """Takes a snapshot with a manifest."""
        sources = {name: path for name, path in sources.items() if path.is_dir() or path.is_file()}
        units = [unit.replace("@.", "@any.") for unit in self.settings["units"]]
        accounts = [name for unit in units for name in unit_property(unit, "User,Group").split()]
        manifest = self.work / "manifest.json"
        manifest.write_text(
            Manifest(sources, self.settings["nodes"], accounts, local_users(), local_groups()).to_json()
        )
        return self.repository.take_snapshot(self.node, [manifest, *sources.values()], f"{WORK_PREFIX}.*", **options)

    def snapshot_live(self) -> str:
        for _ in range(LIVE_ATTEMPTS - 1):
            with contextlib.suppress(IncompleteSnapshot):  # A file can vanish while it is being read.
                return self.snapshot(self.paths)
        return self.snapshot(self.paths)

    def snapshot_stopped(self) -> str:
        """Uploads the data while the service runs, so that it stops only for the changes since then."""
        if self.running_units():
            with contextlib.suppress(IncompleteSnapshot):
                self.snapshot(self.paths)
        # The jobs and migrations of an application share this lock while they run.
        with self.lock("writers"):
            if not (running := self.running_units()):
                return self.snapshot(self.paths)
            (RUNTIME / f"{self.name}.stopped").write_text(" ".join(running))
            try:
                self.stop_units()
                return self.snapshot(self.paths, lock_seconds=STOPPED_LOCK_SECONDS)
            finally:
                self.resume()

    def open_repository(self) -> None:
        """A new repository would hide the off-site copy, which only `apply` can bring back."""
        if not self.settings.get("has_offsite_copy"):
            return self.repository.open_or_create()
        try:
            self.repository.query("cat", "config")
        except Failure as failure:
            raise Failure(f"cannot open the repository; run `hacluster apply`: {failure}") from None

    def take_backup(self) -> str | None:
        """Returns the ID of a new snapshot, or None if another node takes it."""
        if self.settings["copy"] != "dump":
            self.open_repository()
            return self.snapshot_stopped() if self.settings["copy"] == "stop" else self.snapshot_live()
        directory = self.fresh_directory("dump")
        try:
            dumped = self.run_hook("dump", directory)
            if dumped.returncode == NOT_THIS_NODE:
                return None
            checked(dumped)
            if not has_data(directory):
                raise Failure(f"the `dump` command of {self.name} wrote nothing to $DATA_DIR")
            self.open_repository()
            return self.snapshot({"dump": directory})
        finally:
            remove(directory)

    def record_snapshot(self) -> list[Snapshot]:
        """Returns all backups, and records the latest, so that a plan can look for it without restic."""
        backups = self.repository.backups()
        self.record(snapshot=next((one.file_name for one in self.latest_backups(backups)), None))
        return backups

    def back_up(self) -> None:
        wait_if_scheduled(self.repository.responds)
        with self.lock():
            self.require_finished_restore()
            if not self.is_current() and not self.has_copy():
                self.record(is_lost=True)
                self.open_repository()
                self.require_no_backup()
            self.record_paths()
            self.work.mkdir(parents=True, exist_ok=True)
            started = int(time.time())
            if not (snapshot_id := self.take_backup()):
                self.record(last_run=started)
                with contextlib.suppress(Failure):
                    self.record_snapshot()
                return
            self.repository.mark_complete(snapshot_id)
            self.record(last_run=started, last_backup=started)
            backups = self.record_snapshot()
            nodes = {one.node for one in backups} if self.settings["is_replicated"] else set()
            self.repository.expire(self.node, nodes | {self.node}, self.settings["retention_days"])
            print(f"backed up {self.name}")

    # Restores.

    def find_backup(self, backup_id: str) -> Snapshot:
        is_latest, backups = backup_id == "latest", self.repository.backups()
        found = self.latest_backups(backups) if is_latest else [one for one in backups if one.id == backup_id]
        if not found:
            raise Failure(f"{self.name} has no backup" + (f" of {self.node}" if is_latest else f" {backup_id}"))
        return found[-1]

    def test(self) -> None:
        """Checks the repository, restores the latest backup to a temporary directory, and verifies the files."""
        wait_if_scheduled(self.repository.responds)
        with self.lock():
            self.repository.run("check")
            backup, directory = self.find_backup("latest"), self.fresh_directory("test")
            size = self.repository.size_of(backup)
            try:
                if size + SPARE_BYTES < shutil.disk_usage(directory).free:
                    for source in self.manifest_of(backup).sources.values():
                        extracted = self.repository.extract(backup, source, directory)
                        if self.settings["verify"]:
                            checked(self.run_hook("verify", extracted))
                elif self.settings["verify"]:
                    raise Failure(f"{CACHE} lacks the space to restore {size >> 20} MiB")
                else:
                    self.repository.run("dump", backup.id, "/", stdout=subprocess.DEVNULL)
            finally:
                remove(directory)
            self.record(last_test=int(time.time()))
            print(f"restored and verified the backup {backup.id} of {self.name}: {size >> 20} MiB")

    def staging_directory(self, name: str) -> Path:
        return self.work / "restore" if name == "dump" else work_path(self.paths[name], "restore")

    def fetch(self, backup_id: str, *mappings: str) -> None:
        """Downloads and verifies a backup beside the current data. This changes nothing that the service uses."""
        with self.lock():
            backup, staged, restoring = self.find_backup(backup_id), {}, self.state().get("restoring", {})
            renames = dict(mapping.partition("=")[::2] for mapping in mappings)
            if not renames and restoring.get("backup") == backup.id:
                renames = restoring.get("renames", {})
            manifest, is_dump = self.manifest_of(backup), self.settings["copy"] == "dump"
            targets = ["dump"] if is_dump else list(self.paths)
            sources = manifest.assign(targets, renames, f"hacluster data restore {self.selector} --backup {backup.id}")
            self.record(staged=None)
            self.work.mkdir(parents=True, exist_ok=True)
            with (self.work / "listing").open("w") as listing:
                self.repository.run("ls", "--json", backup.id, stdout=listing.fileno())
            for name, source in sources.items():
                directory = self.staging_directory(name)
                remove(directory)
                run("install", "-d", "-m", "0700", str(directory))
                try:
                    staged[name] = str(self.repository.extract(backup, source, directory))
                    if not is_dump and not self.settings.get("is_shared"):
                        manifest.map_owners(Path(staged[name]), self.paths[name])
                    if self.settings["verify"]:
                        checked(self.run_hook("verify", Path(staged[name])))
                except Failure:
                    remove(directory)
                    raise
            for name in sorted(set(targets) - sources.keys()):
                print(f"warning: {name} is not in the backup, and stays as it is")
            details = {"renames": renames, "sources": {name: str(source) for name, source in sources.items()}}
            self.record(staged={"backup": backup.id, "time": backup.time, "paths": staged} | details)

    def stop(self) -> None:
        """Begins the restore. From here on, the guard refuses to start the service."""
        with self.lock():
            state, label = self.state(), time.strftime("before-%Y%m%dT%H%M%SZ", time.gmtime())
            restoring = state.get("restoring") or {"label": label, "moved": [], "units": self.running_units()}
            self.record(restoring=restoring | {key: state["staged"][key] for key in ("backup", "renames")})
            self.stop_units()
            if self.settings["stop"]:
                checked(self.run_hook("stop"))

    def replace(self) -> None:
        """Sets the current data aside, and puts the fetched data in its place."""
        with self.lock():
            staged, restoring = self.state()["staged"]["paths"], self.state()["restoring"]
            for name, path in self.paths.items():
                if name not in staged:
                    continue
                kept = work_path(path, restoring["label"])
                if name in restoring["moved"]:
                    clear(path)  # It holds only a part of the interrupted restore.
                elif has_data(path):
                    move_contents(path, kept)
                os.sync()
                restoring["moved"].append(name)
                self.record(restoring=restoring)
                if kept.exists():
                    print(f"{self.node} keeps the previous data in {kept}")
                move_contents(Path(staged[name]), path)
            for name, source in self.state()["staged"]["sources"].items():
                count = compare(self.work / "listing", Path(source), self.paths.get(name, Path(staged[name])))
                if name != "dump":
                    print(f"{name} on {self.node} has all files of the backup ({count})")
            if "dump" in staged:
                print(checked(self.run_hook("load", Path(staged["dump"]))), end="")
            os.sync()
            last_backup = max(self.state().get("last_backup", 0), self.state()["staged"]["time"])
            self.record_paths(last_backup=last_backup, restoring=None, staged=None, units_to_start=restoring["units"])
            for name in staged:
                remove(self.staging_directory(name))
            remove(self.work / "listing")

    def start(self) -> None:
        """Starts the units that were running before the restore."""
        if units := self.state().get("units_to_start"):
            execute("systemctl", "reset-failed", *units)
            run("systemctl", "start", *units)
        self.record(units_to_start=None)

    # Queries.

    def backups(self) -> None:
        backups = self.repository.backups()
        latest = self.latest_backups(backups)
        print(json.dumps([asdict(one) | {"is_latest": one in latest} for one in backups]))

    def is_backup_running(self) -> bool:
        return unit_property(f"hacluster-data-backup@{self.name}.service", "ActiveState") == "activating"

    def has_lost_backups(self) -> bool:
        """Returns whether the repository was emptied or replaced after a backup. Without a response, it was not."""
        state = self.state()
        if "last_run" not in state:
            return False
        if "snapshot" in state and self.repository.has_files(state["snapshot"]) is not False:
            return False
        was_left_to_another = state["last_run"] != state.get("last_backup")
        if (was_left_to_another and time.time() < state["last_run"] + OTHER_NODE_SECONDS) or self.is_backup_running():
            return False
        try:
            return not self.latest_backups(self.repository.backups(PROBE_SECONDS), PROBE_SECONDS)
        except Failure as failure:
            return isinstance(failure, MissingRepository)

    def has_run(self) -> None:
        if ("last_run" not in self.state() and not self.is_backup_running()) or self.has_lost_backups():
            raise Failure(f"{self.name} has not been backed up on this node")

    def report(self) -> None:
        state, refusal = self.state(), None
        try:
            self.require_finished_restore()
            if "known_backup" in state and not self.has_copy():
                self.require_no_backup()
        except Failure as failure:
            refusal = str(failure)
        report: Json = {"refusal": refusal, "has_lost_backups": self.has_lost_backups()}
        schedules = {"backup": self.settings["schedule"], "test": self.settings["test_schedule"]}
        states = active_states(*(f"hacluster-data-{task}@{self.name}.service" for task in schedules))
        for (task, schedule), active in zip(schedules.items(), [*states, "", ""], strict=False):
            unit, last = f"hacluster-data-{task}@{self.name}", state.get(f"last_{task}")
            timer = Path(f"/etc/systemd/system/{unit}.timer")
            since = last or (timer.stat().st_mtime if timer.exists() else time.time())
            has_failed = active == "failed"
            report[task] = {"time": last, "has_failed": has_failed, "is_overdue": is_overdue(since, schedule)}
        print(json.dumps(report))


COMMANDS = ["guard", "accept", "back-up", "resume", "test", "fetch", "stop", "replace", "start"]
COMMANDS += ["backups", "has-run", "report"]


def open_repository(settings_file: Path) -> None:
    """New settings that leave the repository as it is do not need it, so they can be applied while it is down."""
    store = Store(settings_file)
    installed = CONFIG / f"{store.name}.json"
    is_update = installed.exists() and installed != settings_file
    if not (is_update and read_object(installed)["repository"] == store.settings["repository"]):
        store.repository.open_or_create()


def main(arguments: list[str]) -> str | None:
    if len(arguments) < 2 or arguments[0] not in [*COMMANDS, "init"]:
        return f"usage: hacluster-data {'|'.join(COMMANDS)} STORE"
    os.umask(0o077)
    os.chdir("/")
    with exit_on(Failure, OSError):
        if arguments[0] == "init":
            open_repository(Path(arguments[1]))
        elif (settings_file := CONFIG / f"{arguments[1]}.json").exists():
            getattr(Store(settings_file), arguments[0].replace("-", "_"))(*arguments[2:])
        else:
            return f"the backups of {arguments[1]} are not set up on this node; run `hacluster apply`"
    return None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
