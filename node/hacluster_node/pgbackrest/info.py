"""The only reader of `pgbackrest info`, so that commands, backups and alerts agree on which backups are usable.

usage: info show|is-set-up|has-backups STANZA, or info progress
"""

import json
import subprocess
import sys
from typing import Any

from hacluster_node.common import Json, execute, exit_on
from hacluster_node.postgres.client import postgres_account
from hacluster_node.postgres.wal import SegmentSize

STATES = {0: "readable", 2: "readable", 1: "empty", 3: "empty"}
# A probe gives a query ten seconds.
QUERY_SECONDS = 8


def describe_backup(backup: Json) -> Json:
    """pgBackRest sets `error` for page checksum errors, and our verification annotates corrupt backups."""
    archive, positions, sizes = (backup.get(key, {}) for key in ("archive", "lsn", "info"))
    is_damaged, is_corrupt = bool(backup.get("error")), "spoiled" in (backup.get("annotation") or {})
    return {
        "label": backup["label"],
        "kind": backup["type"],
        "completed": backup["timestamp"]["stop"],
        "database": backup["database"]["id"],
        "first_wal": archive.get("start"),
        "last_wal": archive.get("stop"),
        "start_lsn": positions.get("start"),
        "stop_lsn": positions.get("stop"),
        "size": sizes.get("size", 0),
        "stored": sizes.get("repository", {}).get("delta", 0),
        "references": backup.get("reference") or [],
        "is_damaged": is_damaged,
        "is_corrupt": is_corrupt,
        "is_usable": not is_damaged and not is_corrupt,
        "damaged_files": backup.get("error-list") or [],
        "tablespaces": [tablespace["destination"] for tablespace in backup.get("tablespace") or []],
    }


def describe_stanza(stanza: Json) -> Json:
    status, backups = stanza["status"], [describe_backup(backup) for backup in stanza.get("backup", [])]
    lock, message = (
        status.get("lock", {}).get("backup", {}),
        (stanza.get("repo") or [stanza])[0]["status"].get("message"),
    )
    return {
        "state": STATES.get(status["code"], "unreadable"),
        "message": message or status.get("message", ""),
        "progress": 100 * lock.get("size-cplt", 0) // (lock.get("size") or 1) if lock.get("held") else None,
        "databases": [describe_database(database, backups) for database in stanza.get("db", [])],
        "backups": backups,
    }


def describe_database(database: Json, backups: list[Json]) -> Json:
    own = (backup for backup in backups if backup["database"] == database["id"])
    size = SegmentSize.infer(
        (one["start_lsn"], one["first_wal"]) for one in own if one["start_lsn"] and one["first_wal"]
    )
    return {
        "id": database["id"],
        "version": database["version"],
        "system_id": str(database["system-id"]),
        "segment_size": size.bytes,
    }


def parse_stanzas(output: str) -> list[Json]:
    """With a wrong passphrase, pgBackRest prints bytes that are not JSON."""
    try:
        return [describe_stanza(stanza) for stanza in json.loads(output, strict=False)]
    except ValueError:
        message = "the passphrase may be wrong" if output else "the repository is unreachable"
        return [describe_stanza({"status": {"code": 99, "message": message}})]


def read_info(*options: str, **process: Any) -> Json:
    """Describes the stanza that the options name. A repository that does not respond in time is unreadable."""
    try:
        return parse_stanzas(execute("pgbackrest", *options, "--output=json", "info", **process).stdout)[0]
    except subprocess.TimeoutExpired:
        return parse_stanzas("")[0] | {"has_timed_out": True}


def main(action: str, stanza: str = "") -> int:
    account = postgres_account()
    if action == "progress":
        stanzas = parse_stanzas(execute("pgbackrest", "--output=json", "info", **account).stdout)
        print(*(f"{one['progress']} %\n" for one in stanzas if one["progress"]), sep="", end="")
    elif action == "show":
        print(json.dumps(read_info(f"--stanza={stanza}", "--io-timeout=5", timeout=QUERY_SECONDS, **account)))
    elif action == "is-set-up":
        return int(read_info(f"--stanza={stanza}", timeout=5, **account)["state"] == "empty")
    else:
        info = read_info(f"--stanza={stanza}", "--io-timeout=20", **account)
        print(info["message"])
        # No failure of this program may look like an empty repository.
        return 1 if info["state"] == "unreadable" else 0 if info["backups"] else 3
    return 0


if __name__ == "__main__":
    with exit_on(OSError, KeyError):
        sys.exit(main(*sys.argv[1:]))
