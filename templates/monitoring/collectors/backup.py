#!/usr/bin/python3 -B
"""Managed by hacluster. Prints the state of the backup repository, as this node's primaries see it.

STANZAS is a JSON object with the data directory of each stanza.
"""

import json
import os
from pathlib import Path

from metrics import emit, output_of

# The status codes of `pgbackrest info` for a readable stanza, with and without a backup.
READABLE = (0, 2)


def emit_stanza(stanza: str) -> None:
    command = ["runuser", "-u", "postgres", "--", "pgbackrest", f"--stanza={stanza}", "--output=json", "info"]
    (info,) = json.loads(output_of(*command) or "[]") or [None]
    is_readable = info is not None and info["status"]["code"] in READABLE
    emit("hacluster_backup_repository_up", is_readable, stanza=stanza)
    if info is None or not is_readable:
        return
    # pgBackRest sets `error` for page checksum errors, and the backup script annotates corrupt backups.
    emit("hacluster_backup_damaged", any(backup.get("error") for backup in info["backup"][-1:]), stanza=stanza)
    good = [one for one in info["backup"] if not one.get("error") and "spoiled" not in one.get("annotation", {})]
    for kind in ("any", "full"):
        ends = [backup["timestamp"]["stop"] for backup in good if kind in ("any", backup["type"])]
        emit("hacluster_backup_last_success_timestamp_seconds", max(ends, default=0), stanza=stanza, type=kind)
    size = sum(backup["info"]["repository"].get("delta", 0) for backup in info["backup"])
    emit("hacluster_backup_size_bytes", size, stanza=stanza)


if __name__ == "__main__":
    for name, data in json.loads(os.environ["STANZAS"]).items():
        if Path(data, "PG_VERSION").exists() and not Path(data, "standby.signal").exists():
            emit_stanza(name)
