"""Maintains the periodic snapshot tasks that snapshots.json describes.

Usage: snapshots datasets|tasks check|apply

The database and the backups get child datasets, and no task is recursive, so that no snapshot contains
etcd. An etcd member that is rolled back forgets votes and log entries that it has acknowledged.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import Any

from .middleware import call

HERE = Path(sys.argv[0]).resolve().parent
SETTINGS = json.loads((HERE / "snapshots.json").read_text())
PARENT = SETTINGS["dataset"].removeprefix("/mnt/")
# The naming schema identifies hacluster's tasks, because a task has no name or comment.
NAMING_SCHEMA = "hacluster-%Y-%m-%d_%H-%M"
HOURLY = {"minute": "0", "hour": "*", "dom": "*", "month": "*", "dow": "*", "begin": "00:00", "end": "23:59"}
RECORD_SIZES = {"postgres": "16K", "backups": "128K"}

# A method of the middleware, followed by its arguments.
Call = tuple[Any, ...]


def has_dataset(name: str) -> bool:
    return bool(call("pool.dataset.query", [["id", "=", name]], {"extra": {"retrieve_children": False}}))


def read_lines(file: Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []


def node_directories() -> dict[str, str]:
    """Returns the directory of the node that each child dataset must store."""
    directories = {"postgres": SETTINGS["database"], "backups": SETTINGS["backups_on_node"]}
    if all(directories.values()) and PurePosixPath(directories["backups"]).is_relative_to(directories["postgres"]):
        del directories["backups"]
    return {child: path for child, path in directories.items() if path}


def is_listed(child: str, path: str) -> bool:
    """Returns whether the start script will store `path`, or a parent of it, in the child dataset."""
    return any(PurePosixPath(path).is_relative_to(line) for line in read_lines(HERE / child / "paths"))


def is_mounted(child: str, path: str) -> bool:
    mounts = (line.split(" ") for line in read_lines(HERE / "mounts"))
    return any(name == child and PurePosixPath(path).is_relative_to(parent) for name, parent in mounts)


def create_datasets() -> None:
    # ZFS would mount a new parent dataset over the node's files.
    if not has_dataset(PARENT):
        sys.exit(f"cannot take snapshots: {SETTINGS['dataset']} is a directory, not a dataset")
    for child, path in node_directories().items():
        name = f"{PARENT}/{child}"
        if not has_dataset(name):
            properties = {"acltype": "POSIX", "aclmode": "DISCARD", "atime": "OFF", "recordsize": RECORD_SIZES[child]}
            call("pool.dataset.create", {"name": name, **properties})
        if not is_listed(child, path):
            with (HERE / child / "paths").open("a") as paths:
                paths.write(f"{path}\n")


def sftp_dataset(path: str) -> str:
    """Returns the dataset that contains an SFTP repository."""
    relative = PurePosixPath(path.removeprefix("/mnt/"))
    names = [str(name) for name in (relative, *relative.parents) if len(name.parts) > 1]
    name = next(filter(has_dataset, names), None)
    if name is None or name == PARENT:
        sys.exit(f"cannot take snapshots of the backups: {path} has no dataset of its own; create one in TrueNAS")
    return name


def wanted_tasks() -> dict[str, dict[str, Any]]:
    datasets = [f"{PARENT}/{child}" for child in node_directories()]
    if SETTINGS["backups_on_truenas"]:
        datasets.append(sftp_dataset(SETTINGS["backups_on_truenas"]))
    task = {
        "recursive": False,
        "exclude": [],
        "lifetime_value": SETTINGS["retention_days"],
        "lifetime_unit": "DAY",
        "naming_schema": NAMING_SCHEMA,
        "schedule": HOURLY,
        "allow_empty": False,
        "enabled": True,
    }
    return {dataset: {"dataset": dataset, **task} for dataset in datasets}


def task_changes() -> Iterator[Call]:
    missing = wanted_tasks()
    for task in call("pool.snapshottask.query", [["naming_schema", "=", NAMING_SCHEMA]]):
        wanted = missing.pop(task["dataset"], None)
        if wanted is None:
            # Without this option, TrueNAS would keep the task's snapshots forever.
            yield "pool.snapshottask.delete", task["id"], {"fixate_removal_date": True}
        elif any(task[key] != value for key, value in wanted.items()):
            yield "pool.snapshottask.update", task["id"], wanted
    for wanted in missing.values():
        yield "pool.snapshottask.create", wanted


def unmoved_directories() -> list[str]:
    return [path for child, path in node_directories().items() if not is_mounted(child, path)]


def apply_tasks() -> None:
    for change in list(task_changes()):
        call(*change)
    if unmoved := unmoved_directories():
        sys.exit(
            f"the snapshots do not contain {' and '.join(unmoved)} yet: the node moves data to its datasets only "
            "when it starts. While the cluster is healthy and the NAS is not the primary, stop and start the app "
            "`hacluster` in TrueNAS, then run `hacluster apply` again"
        )


def main() -> None:
    match sys.argv[1:]:
        case ["datasets", "check"]:
            sys.exit(not all(is_listed(child, path) for child, path in node_directories().items()))
        case ["datasets", "apply"]:
            create_datasets()
        case ["tasks", "check"]:
            sys.exit(bool(list(task_changes()) or unmoved_directories()))
        case ["tasks", "apply"]:
            apply_tasks()
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
