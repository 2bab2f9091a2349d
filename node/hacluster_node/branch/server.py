"""The recovery server in a slot: the base copy, a branch, or the instance from which an undo reads.

A server that takes its WAL from a feed needs no connection of its own, so its unit forbids them. That stops
subscriptions, foreign servers and extensions from reaching production or anything else. The base copy is such a server
from the start, and a promotion turns it into a branch.
"""

import dataclasses
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psycopg2

from hacluster_node.host_agent.process import AgentError, Json, Progress, as_postgres, run, sleep
from hacluster_node.pgbackrest.archive import Archive
from hacluster_node.pgbackrest.copies import Copy, free_bytes, make_directory, tablespaces
from hacluster_node.pgbackrest.server import ACCEPTING, LIMIT_TOO_LOW, RecoveryServer
from hacluster_node.postgres.wal import format_lsn, parse_lsn
from hacluster_node.postgres.wal_source import WalFeed, WalSource

from .member import Member
from .slots import ROOT, Slot, node_lock, reserved_bytes
from .snapshots import Snapshot

SLICE = "branches.slice"
LIMITS = [f"Slice={SLICE}", "Nice=5", "IOSchedulingClass=best-effort", "IOSchedulingPriority=7"]
WITHOUT_CONNECTIONS = ["SystemCallFilter=~connect", "SystemCallErrorNumber=EPERM", "SystemCallArchitectures=native"]
BUSY_RETRY, IDLE_RETRY = "20ms", "2s"


class BranchServer(RecoveryServer):
    def __init__(self, slot: Slot, member: Member, progress: Progress) -> None:
        files = slot.root / "files"
        copy = Copy(dataclasses.replace(member.instance, port=slot.port), files / "data", root=files)
        super().__init__(copy, progress, *LIMITS, place=(f"{slot.unit}-postgres", slot.root / "work"))
        self.slot, self.member, self.feed = slot, member, WalFeed(self.scratch / "feed")
        if not files.exists():
            for directory in (files, copy.data, self.feed.directory):
                make_directory(directory)
            run(["systemctl", "set-property", "--runtime", SLICE, "MemoryMax=25%", "CPUWeight=30"])

    def copy_snapshot(self, is_suitable: Callable[[Snapshot], bool]) -> bool:
        """Fills the slot from the newest suitable snapshot, and returns whether there is one."""
        with node_lock():
            snapshot = next(filter(is_suitable, reversed(Snapshot.all())), None)
            if snapshot:
                snapshot.copy_into(self.copy)
        self._add_tablespaces([])
        return snapshot is not None

    def copy_backup(self, archive: Archive, backup: Json, timeline: str) -> None:
        needed, free = backup["size"] * 11 // 10 + reserved_bytes(), free_bytes(ROOT)
        if free < needed:
            raise AgentError(f"{ROOT} has {free >> 20} MiB free, but a copy from the backup needs {needed >> 20} MiB")
        self._add_tablespaces(archive.tablespaces(backup["label"]))
        self.restore_backup([f"--set={backup['label']}", f"--target-timeline={timeline}"], backup["size"])

    def _add_tablespaces(self, locations: list[Path]) -> None:
        for location in [*locations, *tablespaces(self.instance.data)]:
            self.copy.add_tablespace(location)

    def start_standby(self, wal: WalSource, before: int, settings: dict[str, str]) -> str:
        """Starts a standby on the newest data before a position. Returns its source: "snapshot" or "backup"."""
        has_snapshot = self.copy_snapshot(lambda one: one.belongs_to(wal) and one.position <= before)
        if not has_snapshot:
            archive = Archive(self.member.instance)
            self.copy_backup(archive, newest_backup(archive, wal, before), "current")
        self._configure(str(wal.timeline))
        self.settings |= {"restore_command": self.feed.restore_command()} | settings
        self._configure_as_branch()
        with as_postgres():
            (self.copy.data / "standby.signal").touch()
            if wal.history:
                (self.copy.data / f"pg_wal/{wal.timeline:08X}.history").write_text(wal.history)
        self._launch(*WITHOUT_CONNECTIONS)
        while not self.pid:
            self.check()
            sleep(0.01)
        return "snapshot" if has_snapshot else "backup"

    def recover(self, timeline: str, target: Json, end_of_archive: int | None) -> None:
        """Replays the archive up to a target, and then starts again as a primary without connections."""
        with as_postgres():
            (self.copy.data / "recovery.signal").touch()
        self.replay(timeline, target, end_of_archive)
        self.promote({}, 1)
        self.shut_down()
        self.settings = {name: value for name, value in self.settings.items() if not name.startswith("recovery_")}
        self._configure_as_branch()
        if not self._run_until(ACCEPTING, *WITHOUT_CONNECTIONS):
            raise self._failure()

    def _configure(self, timeline: str) -> None:
        super()._configure(timeline)
        # A branch does not outlive a crash of its node.
        self.settings |= {"fsync": "off", "wal_keep_size": "0", "max_wal_size": "256MB", "log_checkpoints": "off"}

    def _configure_as_branch(self) -> None:
        """Gives the server the member's settings and a TCP port, on which it accepts nobody yet."""
        del self.settings["timezone"]
        self.settings |= {"listen_addresses": self.member.address, "ssl": "on"}
        lines = [
            "{} = '{}'\n".format(name, value.replace("\\", "\\\\").replace("'", "''"))
            for name, value in self.member.settings().items()
        ]
        self._write("postgresql.conf", "".join(lines) + "include 'retry.conf'\n")
        self._write("retry.conf", f"wal_retrieve_retry_interval = {BUSY_RETRY}\n")

    def _write(self, name: str, text: str) -> None:
        (self.work / name).write_text(text)
        (self.work / name).chmod(0o644)

    @property
    def pid(self) -> int:
        """The server's process, or 0. The file belongs to postgres, so only that user signals the process."""
        try:
            return int((self.copy.data / "postmaster.pid").read_text().partition("\n")[0])
        except (FileNotFoundError, ValueError):
            return 0

    def reload(self) -> None:
        pid = self.pid
        if pid <= 0:
            raise self._failure()
        run(["bash", "-c", f"kill -{signal.SIGHUP:d} {pid}"], postgres=True)

    def check(self) -> None:
        """Fails if the server has stopped, or waits for a higher limit."""
        is_running = self.child.poll() is None if self.child else os.path.exists(f"/proc/{self.pid}")
        if not self.log.exists():
            raise AgentError(f"the temporary instance was deleted; see `journalctl -u {self.slot.unit}` on this node")
        if not is_running or LIMIT_TOO_LOW.search(self._read_log()):
            raise self._failure()

    def set_retry(self, interval: str) -> None:
        self._write("retry.conf", f"wal_retrieve_retry_interval = {interval}\n")
        self.reload()

    def catch_up(self, wal: WalSource, until: int) -> None:
        while not self.feed.supply(wal, until):
            self.check()
            self.progress(self.feed.describe(wal, until))
            sleep(0.01)

    def promote_standby(self) -> None:
        run([self.instance.program("pg_ctl"), "promote", "--no-wait", "-D", str(self.copy.data)], postgres=True)
        while not ACCEPTING.search(self._read_log()):
            self.check()
            sleep(0.01)

    def connect(self, database: str = "postgres") -> Any:
        with as_postgres():
            session = psycopg2.connect(host=str(self.scratch), port=self.slot.port, user="postgres", dbname=database)
        session.autocommit = True
        return session

    def admit(self, databases: str) -> None:
        """Opens the port for the roles that have a password. A superuser could read the files of production."""
        superusers = self.query("select rolname from pg_roles where rolsuper").splitlines()
        rules = [f"host all {hba_name(name)} all reject" for name in superusers]
        self._write("pg_hba.conf", "\n".join(["local all postgres peer", *rules, f"hostssl {databases} all all md5\n"]))
        self.reload()

    def close(self) -> None:
        self.slot.release()
        self.detach()


def hba_name(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def newest_backup(archive: Archive, wal: WalSource, before: int) -> Json:
    own = [database["id"] for database in archive.info["databases"] if database["system_id"] == wal.system_id]
    for backup in reversed(archive.info["backups"]):
        if backup["is_usable"] and backup["database"] in own:
            end = parse_lsn(backup["stop_lsn"])
            if end <= before and wal.contains(int(backup["last_wal"][:8], 16), end):
                return dict(backup)
    raise AgentError(
        f"no backup of the current data was complete at {format_lsn(before)}", "see `hacluster backup list`"
    )
