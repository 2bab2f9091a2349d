"""Switches over from this member once a member with a higher priority has kept up for five minutes.

A timer runs this program every minute.
"""

import sys
import time
from pathlib import Path

from hacluster_node.common import Failure, Json, exit_on, read_object, run
from hacluster_node.postgres.client import select_rows

from .client import PATRONI_DIRECTORY, request_local

MINUTES = 5
# Members publish their WAL positions at different times, so under write load even a current replica shows some lag.
MAX_LAG_BYTES = 1 << 20
COUNTER = Path("/run/hacluster/patroni-hand-back")
UPGRADE = Path("/var/lib/hacluster/upgrade/state.json")
METRICS = Path("/run/hacluster-metrics")


def priority(member: Json) -> int:
    tags = member.get("tags", {})
    return 0 if tags.get("nofailover") else int(tags.get("failover_priority", 1))


def is_current(member: Json) -> bool:
    return member["state"] == "streaming" and isinstance(member.get("lag"), int) and member["lag"] <= MAX_LAG_BYTES


def successor(name: str, members: list[Json]) -> str | None:
    own = next((member for member in members if member["name"] == name and member["role"] == "leader"), None)
    if not own:
        return None
    # With synchronous replication, only those standbys have every commit.
    roles = {member["role"] for member in members}
    role = next((role for role in ("sync_standby", "quorum_standby") if role in roles), "replica")
    candidates = [member for member in members if member["role"] == role and is_current(member)]
    best = max(candidates, key=lambda member: (priority(member), -member["lag"]), default=own)
    return best["name"] if priority(best) > priority(own) else None


def refuse_unlogged_tables(port: int, query: str) -> None:
    for row in select_rows(port, "select datname from pg_database where datallowconn and datconnlimit <> -2"):
        if tables := " ".join(table["name"] for table in select_rows(port, query, row["datname"])):
            raise Failure(f"not handing back, because that would empty the unlogged tables {tables}")


def main(settings: Json) -> None:
    name, cluster = settings["name"], request_local(settings["rest_port"], "/cluster")
    # The copy of an online upgrade receives writes only while its member is the primary.
    has_copy = UPGRADE.exists() and read_object(UPGRADE)["primary"] == name
    better = None if cluster.get("pause") or has_copy else successor(name, cluster.get("members", []))
    minutes = int(COUNTER.read_text()) + 1 if COUNTER.exists() else 1
    COUNTER.unlink(missing_ok=True)
    if better and minutes < MINUTES:
        COUNTER.write_text(str(minutes))
    elif better:
        if settings["unlogged_tables_query"]:
            refuse_unlogged_tables(settings["port"], settings["unlogged_tables_query"])
        # Marks the switchover as planned for the alert rules, as the lock of a command does.
        if METRICS.is_dir():
            sample = METRICS / "hand-back.new"
            sample.write_text(f'hacluster_run_timestamp_seconds{{command="hand-back"}} {time.time():.0f}\n')
            sample.replace(METRICS / "hand-back.prom")
        print(
            run(
                "patronictl",
                "-c",
                PATRONI_DIRECTORY / "config.yml",
                "switchover",
                "--leader",
                name,
                "--candidate",
                better,
                "--force",
            )
        )


if __name__ == "__main__":
    with exit_on(Failure):
        main(read_object(sys.argv[1]))
