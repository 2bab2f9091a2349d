"""Restores the newest backup into a temporary instance, reads all of its data, and removes the instance.

usage: test [cluster|timescaledb]...   by default the tests that are scheduled on this node, or else `cluster`
       test first                      runs the scheduled tests once their first backups exist
"""

import subprocess
import sys
import time
from pathlib import Path

from hacluster_node.common import Failure, Json, capture, execute, exit_on, read_object, wait_until, write_durably
from hacluster_node.postgres.client import postgres_account, run_sql
from hacluster_node.systemd import wait_if_scheduled

from .info import read_info
from .stanzas import SETTINGS
from .temporary import start

UNIT = "pgbackrest-test.service"
# Counts the rows in a dump, far faster than Python would, and fails if the dump is incomplete.
COUNT_ROWS = r"""/^\\\.$/ { data = 0 } data { rows++; next } /^COPY .* FROM stdin;$/ { data = 1 }
/^-- PostgreSQL database cluster dump complete/ { whole = 1 } END { print rows + 0; exit !whole }"""


def newest_backup(instance: Json) -> str:
    backups = read_info(f"--stanza={instance['stanza']}", "--io-timeout=10", **postgres_account())["backups"]
    return str(backups[-1]["label"]) if backups else ""


def count_rows(port: int) -> int:
    with subprocess.Popen(
        ["pg_dumpall", "-p", str(port)], stdout=subprocess.PIPE, env={"PATH": "/usr/bin"}, **postgres_account()
    ) as dump:
        counted = execute("awk", COUNT_ROWS, stdin=dump.stdout)
    if dump.returncode or counted.returncode:
        raise Failure("the restored data cannot be read")
    return int(counted.stdout)


def test(name: str, instance: Json) -> None:
    wait_if_scheduled(lambda: newest_backup(instance))
    started, backup, stanza, port = time.time(), newest_backup(instance), instance["stanza"], instance["port"] + 10
    try:
        start(instance, port, ["--type=immediate", "--target-action=promote"])
        size = run_sql(port, "select div(sum(pg_database_size(oid)), 1048576) from pg_database", timeout=3600)
        rows = count_rows(port)
    finally:
        execute("systemctl", "stop", "postgres-beside")
    now, seconds = int(time.time()), round(time.time() - started)
    write_durably(
        Path(f"/var/lib/pgbackrest/trial-{name}"), f"{now} {stanza} {backup} {rows} {size} {seconds}\n", 0o644
    )
    print(f"the backup {backup} of {stanza} was restored and read: {rows} rows, {size} MB, {seconds} s", flush=True)


def run_first(instances: list[Json], seconds: int) -> None:
    """The backup of a large database is left to the schedule, and a long test continues in its unit."""
    if not wait_until(lambda: all(map(newest_backup, instances)), seconds, 1):
        return
    if execute("timeout", str(seconds), "systemctl", "start", UNIT).returncode not in (0, 124):
        execute("journalctl", "--sync")
        raise Failure(capture("journalctl", "-qocat", "-n8", f"_SYSTEMD_UNIT={UNIT}").stdout.strip())


def main(settings: Json, names: list[str]) -> None:
    instances = settings["instances"]
    if execute("systemctl", "-q", "is-active", "postgres-beside").returncode == 0:
        raise Failure(
            "cannot run the restore test: a clone is running on this node; "
            "remove it with `systemctl stop postgres-beside`"
        )
    if names == ["first"]:
        return run_first([instances[name] for name in settings["tests"]], settings["first_test_seconds"])
    if not instances.keys() >= set(names):
        raise Failure(__doc__)
    for name in names or settings["tests"] or ["cluster"]:
        test(name, instances[name])


if __name__ == "__main__":
    with exit_on(Failure, OSError):
        main(read_object(SETTINGS), sys.argv[1:])
