"""Prepares a promotion. Exit status 3 means that another member should be promoted instead.

PostgreSQL takes the next timeline for which it has no history file. If a new primary dies before the replicas have its
file, its successor would take the same number. Each promotion therefore reserves its number in etcd, and writes a
placeholder history file for every reserved number that it has not seen.

With quorum commit, the promotion waits until this member has every acknowledged commit; see `acknowledged_commits`.

Other actions, given as arguments:

clean-up              removes the placeholders of a promotion that did not happen
can-hold-vip          fails if this node could not take the database VIP
await-copies SECONDS  exits with 3 unless the other voters receive this standby's commits in time
"""

import json
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from hacluster_node.common import Failure, Json, attempts, execute, write_durably
from hacluster_node.network import verifying_tls
from hacluster_node.vip.router import database_router

from .acknowledged_commits import await_copies, gather_commits
from .client import PATRONI_CA, PROMOTION_MARKER, dynamic_config, has_quorum_commit, patroni_config, request_patroni
from .keys import PatroniKeys

PLACEHOLDER = "# reserved by another promotion\n"
DECLINED = Path("/run/postgresql/.promotion-declined")
SWITCHOVER = Path("/run/hacluster/switchover")


def histories(wal: Path) -> list[Path]:
    return sorted(wal.glob("[0-9A-F]" * 8 + ".history"))


def reserve(keys: PatroniKeys, system: int, wanted: int) -> int:
    """Returns the lowest free timeline from `wanted`. A major upgrade changes `system`, and restarts the numbers."""
    for _ in range(5):
        text, revision, _ = keys.get_all()["timeline"]
        last = json.loads(text) if text else {}
        timeline: int = max(wanted, last["timeline"] + 1) if last.get("system") == system else wanted
        if keys.commit(
            {"timeline": revision}, keys.put("timeline", json.dumps(dict(system=system, timeline=timeline)))
        ):
            return timeline
    raise OSError("the reservation in etcd keeps changing")


def remove_unused_placeholders(wal: Path) -> None:
    """PostgreSQL does not start if its highest history file is a placeholder."""
    for path in reversed(histories(wal)):
        if path.read_text() != PLACEHOLDER:
            break
        (wal / f"archive_status/{path.name}.ready").unlink(missing_ok=True)
        path.unlink()


def skip_reserved_timelines(keys: PatroniKeys, data: Path) -> None:
    wal, system = data / "pg_wal", int.from_bytes((data / "global/pg_control").read_bytes()[:8], sys.byteorder)
    wanted = max((int(path.stem, 16) for path in histories(wal)), default=1) + 1
    server = Path("/proc", (data / "postmaster.pid").read_text().split()[0])
    skipped = range(wanted, reserve(keys, system, wanted))
    for number in skipped:
        print(f"skipping timeline {number}, which another promotion has reserved", flush=True)
        write_durably(wal / f"{number:08X}.history", PLACEHOLDER)
        (wal / f"archive_status/{number:08X}.history.ready").touch(0o600)
    if skipped and not os.fork():
        while server.exists() and histories(wal)[-1].read_text() == PLACEHOLDER:
            time.sleep(0.1)
        remove_unused_placeholders(wal)
        os._exit(0)


def is_recent(marker: Path, seconds: int) -> bool:
    return marker.exists() and time.time() - marker.stat().st_mtime < seconds


def can_hold_vip() -> bool:
    """A node without a database VIP passes, and so does a service that is about to start."""
    if not (router := database_router()):
        return True
    units = execute("systemctl", "show", "-p", "ActiveState,Job", "keepalived", "hacluster-checker").stdout
    states = [set(unit.split()) for unit in units.split("\n\n")]
    is_stopped = any("Job=" in one and one & {"ActiveState=failed", "ActiveState=inactive"} for one in states)
    return not is_stopped and Path("/sys/class/net", router.interface).exists()


def should_decline(config: Json) -> bool:
    """A member without a working VIP declines once. Patroni tries it again after `ttl` if no other has taken over."""
    if is_recent(SWITCHOVER, 30) or is_recent(DECLINED, 600) or can_hold_vip():
        return False
    with suppress(OSError):
        url = f"https://{config['restapi']['connect_address']}/cluster"
        if len(request_patroni(url, verifying_tls(PATRONI_CA), 2)["members"]) > 1:
            DECLINED.touch()
            return True
    return False


def require_commits(config: Json) -> PatroniKeys:
    """Any error prevents the promotion, because nothing then shows that it is safe."""
    for _ in attempts(3, 0.5):
        try:
            etcd = PatroniKeys(config, 1)
            gather_commits(config, etcd)
            return etcd
        except Failure:
            raise
        except Exception as error:
            reason = error
    raise Failure(f"it may lack acknowledged commits: {reason}")


def prepare(config: Json, data: Path) -> None:
    if should_decline(config):
        raise Failure("this node cannot hold the VIP")
    etcd = require_commits(config) if has_quorum_commit(dynamic_config(data)) else None
    try:
        skip_reserved_timelines(etcd or PatroniKeys(config, 2), data)
    except OSError as error:
        print(f"promoting without a reserved timeline: {error}")
    PROMOTION_MARKER.touch()


@contextmanager
def refusing(consequence: str) -> Iterator[None]:
    try:
        yield
    except Failure as reason:
        print(f"{consequence}, because {reason}")
        sys.exit(3)


def main(action: str = "prepare", *arguments: str) -> None:
    config = patroni_config()
    data = Path(config["postgresql"]["data_dir"])
    if action == "clean-up":
        remove_unused_placeholders(data / "pg_wal")
    elif action == "can-hold-vip":
        sys.exit(not can_hold_vip())
    elif action == "await-copies":
        with refusing("this member should not stop yet"):
            if has_quorum_commit(dynamic := dynamic_config(data)) and not config.get("tags", {}).get("nosync"):
                await_copies(config, dynamic.get("synchronous_node_count", 1), float(arguments[0]))
    else:
        with refusing("leaving the promotion to another member"):
            prepare(config, data)


if __name__ == "__main__":
    main(*sys.argv[1:])
