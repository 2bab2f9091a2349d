"""Keeps the base copy and its snapshots.

usage: hacluster-branches keep|prepare|is-prepared|remove

The base copy is never repaired. After any trouble, and after it has become a branch, the next one starts from the
newest snapshot, or else from a backup. It has no connection to the member, so it cannot delay a commit or a switchover.
"""

import os
import signal
import sys
import time
from contextlib import closing, suppress

import psycopg2

from hacluster_node.common import Failure, Json, exit_on, read_object
from hacluster_node.host_agent.process import AgentError, Interrupted, cancel, raise_if_cancelled, run, shielded, sleep
from hacluster_node.pgbackrest.copies import free_bytes, is_mount_point, remove_tree
from hacluster_node.pgbackrest.instance import Instance
from hacluster_node.pgbackrest.stanzas import SETTINGS as BACKUP_SETTINGS
from hacluster_node.postgres.wal import parse_lsn
from hacluster_node.postgres.wal_source import MissingWal, WalSource

from . import snapshots
from .member import Member
from .server import BUSY_RETRY, IDLE_RETRY, BranchServer
from .slots import NEVER, ROOT, Slot, node_lock
from .snapshots import Snapshot

SETTINGS = "/etc/hacluster/branches.json"
IMAGE = ROOT.with_suffix(".xfs")
SNAPSHOT_SECONDS = 30
MIN_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 5, 1800
# The image must leave this much to the member.
RESERVED_BYTES = 1 << 30


def image_bytes() -> int:
    return IMAGE.stat().st_size if IMAGE.exists() else 0


def is_prepared(settings: Json) -> bool:
    return image_bytes() == settings["bytes"] and (is_mount_point(ROOT) if settings["bytes"] else ROOT.exists())


def remove() -> None:
    for slot in Slot.in_use():
        slot.release()
    if IMAGE.exists() and is_mount_point(ROOT):
        run(["umount", str(ROOT)])
    IMAGE.unlink(missing_ok=True)
    for directory in ROOT.glob("*"):
        remove_tree(directory)


def prepare(settings: Json) -> None:
    """Mounts the image. Its contents are disposable, so another size means a new image."""
    ROOT.mkdir(exist_ok=True)
    if image_bytes() != (size := settings["bytes"]):
        if size and is_mount_point(ROOT) and not IMAGE.exists():
            raise Failure(f"another file system is mounted on {ROOT}; remove `size` from [branches]")
        if (free := free_bytes(ROOT.parent) + image_bytes()) < size + RESERVED_BYTES and size:
            raise Failure(f"{ROOT.parent} has only {free >> 20} MiB free; lower `size` in [branches]")
        remove()
        if size:
            new = IMAGE.with_suffix(".new")
            new.unlink(missing_ok=True)
            run(["fallocate", "--length", str(size), str(new)])
            run(["mkfs.xfs", "-qK", "-m", "reflink=1", str(new)])
            new.rename(IMAGE)
    if size and not is_mount_point(ROOT):
        run(["mount", "-o", "loop,noatime,nodev,nosuid,noexec", str(IMAGE), str(ROOT)])
    ROOT.chmod(0o755)


def complete_segments(wal: WalSource) -> int:
    return wal.end - wal.end % wal.size.bytes


def take_snapshot(base: BranchServer, wal: WalSource, hours: int) -> None:
    """Takes a snapshot if the base copy has replayed another checkpoint."""
    base.set_retry(BUSY_RETRY)
    base.catch_up(wal, complete_segments(wal))
    base.set_retry(IDLE_RETRY)
    os.truncate(base.log, 0)
    snapshots.prune(hours)
    try:
        state = base.query("checkpoint; select pg_last_wal_replay_lsn(), redo_lsn from pg_control_checkpoint()", 3600)
    except AgentError:
        # A standby accepts no connection while a transaction with many savepoints from before its start is open.
        return base.check()
    position, checkpoint = state.split("|")
    if checkpoint not in [snapshot.checkpoint for snapshot in Snapshot.all()[-1:]]:
        Snapshot.take(base.copy, wal, parse_lsn(position), checkpoint)


def follow(base: BranchServer, first: WalSource, hours: int) -> None:
    """Feeds the base copy until it becomes a branch, or until the history changes."""
    due = 0.0
    while True:
        with node_lock():
            wal = base.member.wal()
            if not base.slot.is_base() or (wal.system_id, wal.timeline) != (first.system_id, first.timeline):
                return
            base.check()
            base.feed.supply(wal, complete_segments(wal))
            if time.monotonic() >= due:
                take_snapshot(base, wal, hours)
                base.slot.update(is_ready=True, system_id=wal.system_id, timeline=wal.timeline)
                due = time.monotonic() + SNAPSHOT_SECONDS
        sleep(1)


def keep_one_base(member: Member, hours: int) -> None:
    wal = member.wal()
    with node_lock():
        # A snapshot that is ahead of a member that has just restarted may still belong to the history.
        is_ahead = [one for one in Snapshot.all() if (one.system_id, one.timeline) == (wal.system_id, wal.timeline)]
        snapshots.keep_only([one for one in Snapshot.all() if one.belongs_to(wal) or one in is_ahead])
        if any(one.position > wal.end for one in is_ahead):
            return
        slot = Slot.allocate(None, NEVER)
    base = BranchServer(slot, member, lambda _: None)
    try:
        print(f"starting a base copy from a {base.start_standby(wal, wal.end, {})}", flush=True)
        base.catch_up(wal, complete_segments(wal))
        follow(base, wal, hours)
    except MissingWal:
        with node_lock():
            snapshots.keep_only([])
        raise
    finally:
        base.detach()
        release_bases()


def release_bases() -> None:
    with shielded(), node_lock():
        for slot in filter(Slot.is_base, Slot.in_use()):
            slot.release()


def keep(settings: Json) -> None:
    signal.signal(signal.SIGTERM, lambda *_: cancel())
    prepare(settings)
    release_bases()
    if not snapshots.has_reflinks():
        print(
            f"{ROOT} has no reflinks, so branches are restored from the backups; set `size` in [branches]", flush=True
        )
        signal.pause()
    while True:
        raise_if_cancelled()
        member, started = Member(Instance.parse(read_object(BACKUP_SETTINGS)["instances"]["cluster"])), time.monotonic()
        try:
            with closing(member.session):
                keep_one_base(member, settings["history_hours"])
            pause = MIN_PAUSE_SECONDS
        except (Failure, OSError, psycopg2.Error) as error:
            raise_if_cancelled()
            print(f"there is no base copy: {error}", flush=True)
            # A restore that fails late must not keep the repository and the disk busy.
            is_costly = not isinstance(error, psycopg2.Error) and not Snapshot.all()
            spent = min(int(time.monotonic() - started), MAX_PAUSE_SECONDS // 10)
            pause = max(MIN_PAUSE_SECONDS, 10 * spent * is_costly)
        for _ in range(pause):
            sleep(1)


def main(action: str) -> int:
    os.umask(0o077)
    if action == "remove":
        remove()
    elif action == "is-prepared":
        return int(not is_prepared(read_object(SETTINGS)))
    elif action == "prepare":
        with node_lock():
            prepare(read_object(SETTINGS))
    else:
        with suppress(Interrupted):
            keep(read_object(SETTINGS))
    return 0


if __name__ == "__main__":
    with exit_on(Failure, OSError):
        sys.exit(main(*sys.argv[1:]))
