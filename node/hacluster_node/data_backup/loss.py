"""Recognizes lost data without the repository, from a record of the store's paths."""

import os
from pathlib import Path

from hacluster_node.common import Json, execute

from .paths import entries, has_data

SAMPLED_NAMES = 20


def birth_of(path: Path) -> str:
    """Inodes are reused, and the roots of all ext4 file systems have the same one. NFS has no birth times."""
    birth = execute("stat", "--format=%.9W", path, env={"PATH": os.defpath}).stdout.strip()
    return birth if birth.strip("0.") else str(os.statvfs(path).f_fsid)


def is_filled(path: Path) -> bool:
    try:
        return any(path.iterdir()) if path.is_dir() else path.stat().st_size > 0
    except OSError:
        return False


def sample_of(path: Path) -> list[str]:
    """Returns some entries that have contents. The name "." stands for a path that is a file."""
    names = sorted(entry.name for entry in entries(path))[:SAMPLED_NAMES] if path.is_dir() else ["."]
    return [name for name in names if is_filled(path / name)]


def describe(paths: dict[str, Path]) -> Json:
    """Returns the keys of the state file that `has_lost_data` reads. Release 0.3.0 wrote only `paths`."""
    used = {name: path for name, path in paths.items() if has_data(path)}
    return {
        "declared": list(paths),
        "paths": {name: path.stat().st_ino for name, path in used.items()},
        "births": {name: birth_of(path) for name, path in used.items()},
        "samples": {name: sample_of(path) for name, path in used.items()},
    }


def has_lost_data(paths: dict[str, Path], state: Json) -> bool:
    """Returns whether all data is gone, or a path has been replaced or renamed without its contents."""
    added = [path for name, path in paths.items() if name not in (state.get("declared") or state["paths"])]

    def is_same(name: str, path: Path) -> bool:
        has_inode = path.exists() and path.stat().st_ino == state["paths"][name]
        return has_inode and state.get("births", {}).get(name) in (None, birth_of(path))

    def has_contents_of(name: str, path: Path) -> bool:
        return has_data(path) and all(is_filled(path / entry) for entry in state.get("samples", {}).get(name, []))

    def is_intact(name: str) -> bool:
        if name in paths:
            return has_contents_of(name, paths[name]) or is_same(name, paths[name])
        return not added or any(has_contents_of(name, path) for path in added)

    is_emptied = any(name in paths for name in state["paths"]) and not any(map(has_data, paths.values()))
    return is_emptied or not all(map(is_intact, state["paths"]))
