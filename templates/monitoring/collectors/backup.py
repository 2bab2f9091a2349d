#!/usr/bin/python3 -B
"""Managed by hacluster. Prints the state of the backup repository, as this node's primaries see it.

STANZAS is a JSON object with the data directory of each stanza.
"""

# {% include "python/embed_hacluster_node.j2" %}

import json
import os
from pathlib import Path

from metrics import emit

from hacluster_node import CheckTimeoutError, check, output_of

# The status codes of `pgbackrest info` for a readable stanza, with and without a backup.
READABLE = (0, 2)
# pgBackRest repeats a refused connection for three times this long before it reports the error.
IO_SECONDS = 5


def emit_stanza(stanza: str) -> None:
    options = (f"--stanza={stanza}", f"--io-timeout={IO_SECONDS}", "--output=json")
    command = ("runuser", "-u", "postgres", "--", "pgbackrest", *options, "info")
    output = output_of(*command, timeout=25)
    # A repository that accepts the connection but does not respond may only be slow.
    if "ms waiting for read" in output:
        raise CheckTimeoutError(command, IO_SECONDS)
    (info,) = json.loads(output or "[]") or [None]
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
            with check(f"repository of {name}"):
                emit_stanza(name)
