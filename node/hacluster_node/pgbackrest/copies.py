"""Copies of an instance's files: the one being recovered, and the ones kept for an undo.

An instance has several locations: its data directory and one directory per tablespace. A copy in
slot S keeps each location at LOCATION.S, on the same file system, so that a switch is a rename.
"""

import os
import shutil
from dataclasses import dataclass, field
from pathlib import Path

from hacluster_node.common import sync_directory
from hacluster_node.host_agent.process import POSTGRES, AgentError, as_postgres

from .instance import Instance

STAGING_SLOT = "restore"
KEPT_PREFIX = "before-"
# Marks the data directory of a slot whose deletion has begun.
DISCARDED_PREFIX = "discarded-"


def in_slot(location: Path, slot: str) -> Path:
    return location.with_name(f"{location.name}.{slot}")


def tablespaces(data: Path) -> list[Path]:
    return [link.resolve() for link in (data / "pg_tblspc").glob("*") if link.is_symlink()]


def is_mount_point(path: Path) -> bool:
    """Unlike `Path.is_mount`, also detects a bind mount from the same file system."""
    return any(line.split()[4] == str(path) for line in Path("/proc/self/mountinfo").read_text().splitlines())


def unmovable_location(data: Path) -> Path | None:
    """Returns a location that cannot be renamed on its own."""
    nested = (location for location in tablespaces(data) if location.is_relative_to(data))
    mounted = (location for location in [data, *tablespaces(data)] if is_mount_point(location))
    return next(nested, None) or next(mounted, None)


def free_bytes(path: Path) -> int:
    return shutil.disk_usage(next(place for place in [path, *path.parents] if place.exists())).free


def make_directory(path: Path) -> None:
    path.mkdir(mode=0o700, parents=True)
    os.chown(path, POSTGRES.pw_uid, POSTGRES.pw_gid, follow_symlinks=False)


def remove_tree(path: Path) -> None:
    if path.exists():
        shutil.rmtree(path)


def list_slots(data: Path, prefix: str) -> list[str]:
    """Returns the slots that begin with `prefix`, oldest first."""
    return sorted(path.name[len(data.name) + 1 :] for path in data.parent.glob(f"{data.name}.{prefix}*"))


def discard_slot(data: Path, slot: str) -> None:
    """Deletes a copy, or finishes its deletion.

    The data directory is renamed first, so that a partly deleted copy is never offered for an undo.
    """
    slot = slot.removeprefix(DISCARDED_PREFIX)
    discarded = in_slot(data, DISCARDED_PREFIX + slot)
    if in_slot(data, slot).exists():
        remove_tree(discarded)
        in_slot(data, slot).rename(discarded)
        sync_directory(data.parent)
    for location in tablespaces(discarded):
        remove_tree(in_slot(location, slot))
    remove_tree(discarded)


def clear_live_files(data: Path) -> None:
    """Empties a replica, so that Patroni clones it. A mount point is left alone."""
    if unmovable_location(data) is None:
        with as_postgres():
            # Without pg_control, PostgreSQL cannot start on the files that an interruption leaves.
            if (control := data / "global/pg_control").exists():
                control.unlink()
                sync_directory(control.parent)
            for entry in [entry for location in [*tablespaces(data), data] for entry in location.glob("*")]:
                if entry.is_dir() and not entry.is_symlink():
                    shutil.rmtree(entry)
                else:
                    entry.unlink()


@dataclass
class Copy:
    """The files that a recovery server works on."""

    instance: Instance
    data: Path
    # The slot of a copy that can replace the live files.
    slot: str | None = None
    # The directory of a side restore.
    root: Path | None = None
    # Each tablespace location, and the directory that the server sees at that path.
    mounts: dict[Path, Path] = field(default_factory=dict)

    @classmethod
    def staged(cls, instance: Instance) -> "Copy":
        discard_slot(instance.data, STAGING_SLOT)
        copy = cls(instance, in_slot(instance.data, STAGING_SLOT), slot=STAGING_SLOT)
        make_directory(copy.data)
        return copy

    @classmethod
    def beside(cls, instance: Instance) -> "Copy":
        root = Path(f"/var/lib/postgresql/{instance.version}/beside")
        remove_tree(root)
        make_directory(root)
        make_directory(root / "data")
        return cls(instance, root / "data", root=root)

    @classmethod
    def in_place(cls, instance: Instance) -> "Copy":
        if not instance.data.exists():
            make_directory(instance.data)
        return cls(instance, instance.data)

    @classmethod
    def kept(cls, instance: Instance, slot: str) -> "Copy":
        data = in_slot(instance.data, slot)
        mounts = {location: in_slot(location, slot) for location in tablespaces(data)}
        for directory in [data, *mounts.values()]:
            if not directory.is_dir():
                raise AgentError(f"the kept copy is incomplete: {directory} is missing")
        return cls(instance, data, slot=slot, mounts=mounts)

    @property
    def is_live(self) -> bool:
        return self.data == self.instance.data

    def add_tablespace(self, location: Path) -> None:
        location = location.resolve()
        if location in self.mounts:
            return
        # The path comes from the database, so root must not create or move it on that authority.
        try:
            with as_postgres():
                location.mkdir(mode=0o700, parents=True, exist_ok=True)
            is_owned = location.stat().st_uid == POSTGRES.pw_uid
        except OSError:
            is_owned = False
        if not is_owned:
            raise AgentError(f"the backup has a tablespace in {location}: create that directory, owned by postgres")
        if self.root:
            self.mounts[location] = self.root / f"tablespace-{len(self.mounts)}"
        elif self.slot:
            if is_mount_point(location):
                raise AgentError(f"the backup has a tablespace in {location}, which is a mount point")
            self.mounts[location] = in_slot(location, self.slot)
        else:
            self.mounts[location] = location
            return
        remove_tree(self.mounts[location])
        make_directory(self.mounts[location])

    def replace_live_files(self, keep_as: str) -> Path | None:
        """Moves the live files to a slot and this copy into their place. Returns the kept directory."""
        live = self.instance.data
        own = {location: self.mounts[location] for location in tablespaces(self.data)} | {live: self.data}
        moves = []
        for location in dict.fromkeys([*tablespaces(live), *own]):
            if location.exists() and any(location.iterdir()):
                moves.append((location, in_slot(location, keep_as)))
            if location in own:
                moves.append((own[location], location))
        for count, (source, target) in enumerate(moves):
            try:
                source.rename(target)
            except OSError:
                for earlier_source, earlier_target in reversed(moves[:count]):
                    earlier_target.rename(earlier_source)
                raise
        # Replicas and later `CREATE TABLESPACE` statements expect the directory of a removed tablespace.
        for location, _ in moves:
            if location not in own.values() and not location.exists():
                make_directory(location)
        for parent in {target.parent for _, target in moves}:
            sync_directory(parent)
        kept = in_slot(live, keep_as)
        return kept if kept.exists() else None

    def discard(self) -> None:
        """Removes what a recovery created. Live files and kept copies stay."""
        if self.root:
            remove_tree(self.root)
        elif self.slot == STAGING_SLOT:
            for directory in [*self.mounts.values(), self.data]:
                remove_tree(directory)
