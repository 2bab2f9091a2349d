"""Prints the state of the backups for `hacluster status`, one record per line. Times are Unix timestamps.

backup TIME STANZA                          the newest usable backup
damaged TIME STANZA BACKUP                  the newest backup, if it has page checksum errors
trial TIME STANZA BACKUP ROWS MB SECONDS    the last restore test
kept TIME HOST DIRECTORY                    a data directory that a restore has replaced
wrong MESSAGE                               a problem
incomplete                                  the time has run out
"""

import glob
import json
import os
import re
import signal
import sys
import time
from pathlib import Path

from hacluster_node.common import Json, execute
from hacluster_node.postgres.client import postgres_account
from hacluster_node.systemd import DAY, is_overdue

from .info import QUERY_SECONDS, read_info
from .stanzas import local_stanzas

TIMESCALEDB = "/var/lib/postgresql/*/timescaledb"


def overdue_days(last: float | None, timer: str, schedule: str) -> int:
    """Before the first run, the time counts from the installation of the timer."""
    file = Path(f"/etc/systemd/system/pgbackrest-{timer}.timer")
    last = last or (file.stat().st_mtime if file.exists() else time.time())
    return int(time.time() - last) // DAY if is_overdue(last, schedule) else 0


def push_failure(errors: str) -> str:
    """Returns the cause from pgBackRest's error files. A push that hangs leaves no such file."""
    cause = re.search(r"(?m)^repo1: .*(\[.*)", errors) or re.search(r"(?m)^(?:raised from .*?: )+(.+)", errors)
    return cause[1] if cause else "the repository is unreachable"


def report_member(node: str, data: str) -> None:
    def find(suffix: str) -> list[str]:
        return sorted(glob.glob(glob.escape(data) + suffix) + glob.glob(TIMESCALEDB + suffix))

    if (waiting := find("/pg_wal/archive_status/*.ready")) and execute("/etc/pgbackrest/archives").returncode:
        errors = "".join(
            file.read_text(errors="replace") for file in Path("/var/spool/pgbackrest/archive").glob("*/out/*.error")
        )
        print(f"wrong WAL archiving is failing on {node} ({len(waiting)} files are waiting): {push_failure(errors)}")
    for kept in filter(os.path.isdir, find(".before-*")):
        print("kept", int(os.stat(kept).st_ctime), node, kept)


def report_backups(settings: Json) -> None:
    for stanza in local_stanzas(settings):
        info = read_info(f"--stanza={stanza}", timeout=5, **postgres_account())
        if info["state"] != "readable":
            empty = "the repository is empty; `hacluster apply` sets it up again"
            cause = empty if info["state"] == "empty" else re.sub("[^ -~]+", " ", info["message"])[:200]
            print(f"wrong the backups of {stanza} cannot be read: {cause}")
            # The next stanza would time out as well.
            if info.get("has_timed_out"):
                break
            continue
        for backup in info["backups"][-1:]:
            if backup["is_damaged"]:
                print("damaged", backup["completed"], stanza, backup["label"])
        if newest := max((backup["completed"] for backup in info["backups"] if backup["is_usable"]), default=None):
            print("backup", newest, stanza)
        if days := overdue_days(newest, "diff", settings["backup_schedule"]):
            print(f"wrong the newest good backup of {stanza} is {days} days old")


def report_restore_test(instance: str, stanza: str, schedule: str) -> None:
    file = Path(f"/var/lib/pgbackrest/trial-{instance}")
    if result := file.read_text().split() if file.exists() else []:
        print("trial", *result)
    if days := overdue_days(int(result[0]) if result else None, "test", schedule):
        print(f"wrong no restore test of {stanza} has passed for {days} days")


def give_up(*_: object) -> None:
    """The probe's own timeout would discard the problems that are already known."""
    print("incomplete")
    sys.exit()


def main(settings: Json) -> None:
    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(QUERY_SECONDS)
    if settings["data"]:
        report_member(settings["node"], settings["data"])
    if settings["takes_backups"]:
        report_backups(settings)
    for instance, stanza in settings["tests"].items():
        report_restore_test(instance, stanza, settings["test_schedule"])


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
