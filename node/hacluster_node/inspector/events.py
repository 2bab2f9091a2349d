"""The probe of `why`: this node's events, and the states that its watcher recorded."""

import json
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from hacluster_node.common import Failure
from hacluster_node.recorder import store
from hacluster_node.recorder.sql import Server
from hacluster_node.recorder.store import Json

from . import journal
from .prometheus import query_range
from .response import respond, source
from .states import recorded_states

TABLE_NAME = """
select coalesce((select oid from pg_class where reltoastrelid = relation), relation)::regclass::text "name",
  relation::oid < 16384 is_catalog from pg_filenode_relation({}, {}) relation where relation is not null
"""


def releases() -> Iterator[Json]:
    for path in Path("/var/lib/hacluster-apps").glob("*/releases.json"):
        for release in json.loads(path.read_bytes()):
            kind = "release" if release["ok"] else "release_failed"
            yield {"time": release["time"], "kind": kind, "subject": f"{path.parent.name} ({release['image']})"}


def alerts(since: float) -> list[Json]:
    step = 15 * (1 + int(time.time() - since) // 150_000)
    firing = f'last_over_time(ALERTS{{alertstate="firing", severity!="heartbeat"}}[{step + 15}s])'
    events: list[Json] = []
    for series in query_range(f"max by (alertname, node) ({firing})", since, step):
        name, previous = " on ".join(value for _, value in sorted(series["metric"].items())), 0
        for at, _ in series["values"]:
            if at - previous > step:
                events.append({"time": at, "kind": "alert", "subject": name})
            events[-1]["until"] = previous = at
    return events


def table_name(server: Server, relation: str) -> str:
    tablespace, database, file = map(int, relation.split("/"))
    with suppress(Failure, IndexError):
        name = server.query(f"select datname from pg_database where oid = {database}")[0]["datname"]
        table = server.query(TABLE_NAME.format(tablespace, file), name)[0]
        return f"the system catalogs of {name}" if table["is_catalog"] else f"{name}.{table['name']}"
    return f"relation file {relation}"


def recorded_events(since: float, port: int) -> Iterator[Json]:
    for event in store.read(store.POSTGRES / "events", since):
        if "wal" in event:
            tables: Counter[str] = Counter()
            for relation, count in event["wal"]["tables"].items():
                tables |= Counter({table_name(Server("postgres", port), relation): count})
            event["wal"]["tables"] = tables
        yield event


def main(fields: Json) -> None:
    since = max(time.time() - fields["seconds"], 0)
    events: list[Json] = []
    for matches, patterns in journal.SOURCES:
        with source("journal"):
            events.extend(journal.search(matches, patterns, since))
    with source("boots"):
        events.extend(journal.boots(since))
    with source("releases"):
        events.extend(event for event in releases() if event["time"] >= since)
    with source("alerts"):
        events.extend(alerts(since) if fields["has_prometheus"] else [])
    with source("recorder"):
        events.extend(recorded_events(since, fields["ports"].get("postgres", 0)))
    states = recorded_states(since)
    changes = [one["time"] for one in events + states if one.get("kind", one.get("state")) in ("promoted", "down")]
    with source("journal"):
        for at in sorted(changes)[-20:]:
            events += journal.followed_leaders(at - 300, at)[-1:]
        for at in [event["time"] for event in events if event["kind"] == "new_timeline"][-20:]:
            events += journal.followed_leaders(at, at + 30)[:1]
    respond({"events": events, "states": states})


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
