"""Inspects and replaces the contents of a data path, which may be a mount point or a file."""

import os
import shutil
import stat
from pathlib import Path

# The prefix of the directories that a restore creates inside a mount point.
WORK_PREFIX = ".hacluster-restore"


def entries(directory: Path) -> list[Path]:
    names = (name for name in os.listdir(directory) if name != "lost+found" and not name.startswith(WORK_PREFIX))
    return [directory / name for name in names]


def has_data(path: Path) -> bool:
    return bool(entries(path)) if path.is_dir() else path.is_file()


def work_path(path: Path, purpose: str) -> Path:
    """Returns a location on the file system of `path`, so that a rename can move data between the two."""
    return path / f"{WORK_PREFIX}.{purpose}" if path.is_mount() else path.with_name(f"{path.name}.{purpose}")


def remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def move_contents(source: Path, target: Path) -> None:
    """Moves a file, or the entries of a directory. It can be repeated after an interruption."""
    if not source.is_dir():
        source.rename(target)
        return
    status = source.stat()
    target.mkdir(exist_ok=True)
    for entry in entries(source):
        entry.rename(target / entry.name)
    os.chown(target, status.st_uid, status.st_gid)
    target.chmod(stat.S_IMODE(status.st_mode))
    for name in os.listxattr(source):
        os.setxattr(target, name, os.getxattr(source, name))


def clear(path: Path) -> None:
    for entry in entries(path) if path.is_dir() else [path]:
        remove(entry)
