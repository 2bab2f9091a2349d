"""Reflink copies of the base copy, from which recovery to a past time starts.

Recovery always replays from a checkpoint, so one snapshot for each checkpoint is enough. A snapshot has no WAL.
"""

import json
import shutil
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from hacluster_node.common import read_object
from hacluster_node.host_agent.process import execute, run
from hacluster_node.pgbackrest.copies import Copy, remove_tree
from hacluster_node.postgres.wal_source import WalSource

from .slots import ROOT

DIRECTORY = ROOT / "snapshots"
# These are kept in addition to one for each hour.
NEWEST = 4
MIN_FREE_SHARE = 0.2
OMITTED = ["pg_wal/0*", "pg_wal/RECOVERY*", "pg_wal/archive_status/*", "*.signal", "postmaster.pid"]


def has_reflinks() -> bool:
    one, other = ROOT / "reflink-test", ROOT / "reflink-test-copy"
    one.write_text("test")
    is_supported = execute(["cp", "--reflink=always", str(one), str(other)]).returncode == 0
    one.unlink()
    other.unlink(missing_ok=True)
    return is_supported


def clone(source: Path, target: Path) -> None:
    run(["cp", "--archive", "--reflink=always", "--no-target-directory", str(source), str(target)], timeout=3600)


@dataclass(frozen=True)
class Snapshot:
    # No commit in the snapshot is later.
    time: float
    system_id: str
    timeline: int
    position: int
    checkpoint: str
    tablespaces: list[str]

    @classmethod
    def all(cls) -> list["Snapshot"]:
        """Returns the complete snapshots, oldest first."""
        return sorted((cls(**read_object(file)) for file in DIRECTORY.glob("*.json")), key=lambda one: one.time)

    @classmethod
    def take(cls, copy: Copy, wal: WalSource, position: int, checkpoint: str) -> None:
        """Copies a standby that waits for WAL at `position`, and has made its restartpoint."""
        assert copy.root is not None
        snapshot = cls(
            time.time(), wal.system_id, wal.timeline_at(position), position, checkpoint, [*map(str, copy.mounts)]
        )
        DIRECTORY.mkdir(0o700, exist_ok=True)
        clone(copy.root, snapshot.files)
        # Each page that the standby has written in the meantime has raised the minimum recovery point.
        clone(copy.data / "global/pg_control", snapshot.files / "data/global/pg_control")
        for file in [file for pattern in OMITTED for file in snapshot.files.glob(f"data/{pattern}")]:
            file.unlink()
        (unfinished := DIRECTORY / "unfinished").write_text(json.dumps(asdict(snapshot)))
        run(["sync", "--file-system", str(DIRECTORY)], timeout=3600)
        unfinished.rename(snapshot.files.with_suffix(".json"))

    @property
    def files(self) -> Path:
        return DIRECTORY / str(round(self.time * 1000))

    def belongs_to(self, wal: WalSource) -> bool:
        """A failover, a restore or an upgrade can leave a snapshot outside the cluster's history."""
        return self.system_id == wal.system_id and wal.contains(self.timeline, self.position)

    def copy_into(self, copy: Copy) -> None:
        assert copy.root is not None
        for location in self.tablespaces:
            copy.add_tablespace(Path(location))
        clone(self.files, copy.root)


def keep_only(kept: list[Snapshot]) -> None:
    """Deletes all other snapshots, and any unfinished one."""
    names = {snapshot.files.name for snapshot in kept}
    for entry in sorted(DIRECTORY.glob("*"), key=Path.is_dir):
        if entry.stem not in names:
            remove_tree(entry) if entry.is_dir() else entry.unlink()


def worth_keeping(snapshots: list[Snapshot], hours: int, now: float) -> list[Snapshot]:
    hourly = {int(one.time // 3600): one for one in reversed(snapshots) if one.time > now - 3600 * (hours + 1)}
    return [one for one in snapshots if one in snapshots[-NEWEST:] or one in hourly.values()]


def prune(hours: int) -> None:
    kept, disk = worth_keeping(Snapshot.all(), hours, time.time()), shutil.disk_usage(ROOT)
    keep_only(kept[1:] if len(kept) > 1 and disk.free < disk.total * MIN_FREE_SHARE else kept)
