"""Prints the state of the copy that an online upgrade keeps on this member: copy_report.py STATE_FILE MEMBER PORT."""

import json
import os
import pwd
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg2

OPTIONS = "-c role=none -c lc_monetary=C -c search_path=pg_catalog -c pg_stat_statements.track=none"
# A subscription that fails reconnects every few seconds, and is streaming for a moment each time.
SLOTS = """
select slot_name, coalesce(backend_start < now() - interval '1s', false),
    greatest(pg_current_wal_lsn() - confirmed_flush_lsn, 0)::bigint
from pg_replication_slots left join pg_stat_replication on pid = active_pid
where slot_name ~ '^hacluster_upgrade_[0-9]' and restart_lsn is not null
"""


def query(database: str, *statements: str) -> list[tuple[Any, ...]]:
    login = {"host": "/var/run/postgresql", "port": sys.argv[3], "options": OPTIONS, "client_encoding": "UTF8"}
    with closing(psycopg2.connect(psycopg2.extensions.make_dsn(dbname=database, **login))) as connection:
        connection.readonly = True
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall()


def condition(state: dict[str, Any], saved: dict[str, Any]) -> dict[str, Any]:
    [(version, is_replica)] = query("postgres", "select current_setting('server_version_num'), pg_is_in_recovery()")
    if state["phase"] != "replicating" or int(version) // 10000 != state["publisher"]:
        return {"state": "unfinished"}
    if is_replica:
        return {"state": "demoted"}
    # Release 0.3.0 saved no queries.
    if saved:
        databases = {name for (name,) in query("postgres", "select datname from pg_database where datallowconn")}
        rows = {row for name, statements in saved["queries"] if name in databases for row in query(name, *statements)}
        if changed := sorted({name for name, _ in rows ^ state["definitions"][str(state["publisher"])].items()}):
            return {"state": "changed", "names": changed}
    slots = query("postgres", SLOTS)
    if len(slots) < (len(saved["slots"]) if saved else 1):
        return {"state": "lost"}
    is_streaming = all(is_active for _, is_active, _ in slots)
    return {
        "state": "streaming" if is_streaming else "stopped",
        "lag_bytes": max((lag for *_, lag in slots), default=0),
    }


def main() -> None:
    state = json.loads(Path(sys.argv[1]).read_text())
    if state["primary"] == sys.argv[2]:
        queries = Path(sys.argv[1]).with_name(f"queries-{state['publisher']}.json")
        saved = json.loads(queries.read_text()) if queries.exists() else {}
        os.setuid(pwd.getpwnam("postgres").pw_uid)
        [version] = {int(version) for version in state["directories"]} - {state["publisher"]}
        print(json.dumps(condition(state, saved) | {"version": version}))


if __name__ == "__main__":
    main()
