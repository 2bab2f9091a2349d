"""Turns the cumulative counters of pg_stat_statements into the activity of a period."""

import json
import time
from pathlib import Path

from . import store
from .sql import Server, without_strings
from .store import Json

COUNTERS = ("calls", "milliseconds", "rows")
# The number of statements that one sample keeps.
KEPT = 50
EXTENSION = """select extnamespace::regnamespace "schema" from pg_extension where extname = 'pg_stat_statements'"""
STATEMENTS = """
select concat(dbid, ':', queryid) id, datname "database", left(min(query), 2000) query, sum(calls) calls,
  round(sum(total_exec_time)::numeric, 3) milliseconds, sum("rows") "rows"
from SCHEMA.pg_stat_statements join pg_database d on d.oid = dbid
where toplevel and pg_get_userbyid(userid) not in ('rewind_user', 'hacluster_metrics')
  and not (pg_get_userbyid(userid) = 'postgres' and datname in ('postgres', 'template1')) group by 1, 2
"""
RESET_TIME = "select extract(epoch from stats_reset) reset_at from SCHEMA.pg_stat_statements_info"


def snapshot(server: Server) -> Json | None:
    """Returns the current counters, or None if no database has the extension."""
    if not server.query("select 1 from pg_settings where name = 'pg_stat_statements.max'"):
        return None
    for database in sorted(server.databases(), key=lambda name: name != "postgres"):
        for extension in server.query(EXTENSION, database):
            texts = (text.replace("SCHEMA", extension["schema"]) for text in (STATEMENTS, RESET_TIME))
            rows, reset = (server.query(text, database) for text in texts)
            statements = {row["id"]: row | {"query": without_strings(row["query"] or "")} for row in rows}
            return {"time": time.time(), "statements": statements} | reset[0]
    return None


def snapshot_path(server: Server) -> Path:
    return store.SAMPLES / f"{server.component}.json"


def last_snapshot(server: Server) -> Json | None:
    try:
        return dict(json.loads(snapshot_path(server).read_bytes()))
    except (OSError, ValueError):
        return None


def activity(before: Json | None, after: Json) -> Json:
    """Returns the most expensive statements between two snapshots, or since the counters were reset."""
    if not before or before["reset_at"] != after["reset_at"]:
        before = {"time": after["reset_at"], "statements": {}}
    rows = []
    for key, row in after["statements"].items():
        old = before["statements"].get(key)
        # An entry that was evicted starts from zero.
        is_continued = old and all(old[name] <= row[name] for name in COUNTERS)
        rows.append(row | {name: row[name] - old[name] for name in COUNTERS if is_continued})
    rows = sorted((row for row in rows if row["calls"]), key=lambda row: -row["milliseconds"])
    return {"since": before["time"], "time": after["time"], "statements": rows[:KEPT]}


def record(server: Server) -> None:
    if current := snapshot(server):
        # The counters of a first snapshot can be months old, and would distort every period that includes it.
        if before := last_snapshot(server):
            store.append(store.SAMPLES / server.component, activity(before, current))
        new = snapshot_path(server).with_suffix(".new")
        new.write_text(json.dumps(current))
        new.replace(snapshot_path(server))


def during(server: Server, since: float) -> Json | None:
    """Sums the recorded activity and the activity after the last sample."""
    if not (current := snapshot(server)):
        return None
    latest = activity(last_snapshot(server), current)
    start, totals = latest["since"], {row["id"]: row for row in latest["statements"]}
    for sample in store.read(store.SAMPLES / server.component, since):
        start = min(start, sample["since"])
        for row in sample["statements"]:
            total = totals.get(row["id"])
            totals[row["id"]] = row | {name: row[name] + total[name] for name in COUNTERS if total}
    statements = sorted(totals.values(), key=lambda row: -row["milliseconds"])[:500]
    return {"since": start, "reset_at": current["reset_at"], "statements": statements}
