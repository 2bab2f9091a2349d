"""Prints what `status` needs to decide whether the current timeline is restorable."""

import contextlib
import dataclasses
import json
import signal
import sys
from pathlib import Path

from hacluster_node.host_agent.process import AgentError, Json, cancel
from hacluster_node.postgres.wal import parse_forks, parse_lsn

from .archive import Archive
from .damage import find_damage
from .instance import Instance

LIMIT_SECONDS = 7


def first_needed_log(info: Json, timeline: int, history: str) -> str:
    """Limits the WAL listing to the newest backup, if the current timeline descends from it."""
    if not info["backups"] or not (newest := info["backups"][-1])["first_wal"]:
        return ""
    start: str = newest["first_wal"]
    forks = dict(parse_forks(history))
    parent = int(start[:8], 16)
    is_ancestor = parent == timeline or forks.get(parent, 0) >= parse_lsn(newest["stop_lsn"])
    return start[8:16] if is_ancestor and newest["is_usable"] else ""


def report(instance: Instance) -> Json:
    # The query fails on a standby, which has nothing to report.
    fields = "pg_walfile_name(pg_current_wal_lsn()), system_identifier, current_setting('data_directory')"
    current, system_id, data = instance.query(f"select {fields} from pg_control_system()").split("|", 2)
    # Before a major upgrade, the inventory already names the next version's directory.
    instance = dataclasses.replace(instance, data=Path(data))
    # Read before the repository is listed: every earlier segment must be there.
    horizon = min([current, *instance.unarchived_segments()], key=lambda name: name[8:])
    timeline = int(current[:8], 16)
    history = instance.histories().get(timeline, "")
    archive = Archive(instance)
    runs = archive.list_segments(first_needed_log(archive.info, timeline, history))
    return {
        "catalog": {"info": archive.info, "runs": runs, "timelines": [{"id": timeline, "history": history}]},
        "system_id": str(int(system_id) % 2**64),
        "timeline": timeline,
        "horizon": horizon,
        "damage": find_damage(archive),
    }


def main(fields: Json) -> None:
    signal.signal(signal.SIGALRM, lambda *_: cancel())
    signal.alarm(LIMIT_SECONDS)
    # An unreadable repository is reported by the hosts' own backup check.
    with contextlib.suppress(AgentError):
        print(json.dumps(report(Instance.parse(fields))))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
