"""Prints the state of the backup repository, as this node's primaries see it.

STANZAS is a JSON object with the data directory of each stanza.
"""

import json
import os
from pathlib import Path

from hacluster_node.pgbackrest.info import parse_stanzas

from .metrics import CheckTimeoutError, check, emit, output_of

# pgBackRest repeats a refused connection for three times this long before it reports the error.
IO_SECONDS = 5


def emit_stanza(stanza: str) -> None:
    options = (f"--stanza={stanza}", f"--io-timeout={IO_SECONDS}", "--output=json")
    command = ("runuser", "-u", "postgres", "--", "pgbackrest", *options, "info")
    output = output_of(*command, timeout=25)
    # A repository that accepts the connection but does not respond may only be slow.
    if "ms waiting for read" in output:
        raise CheckTimeoutError(command, IO_SECONDS)
    catalog = parse_stanzas(output)[0]
    emit("hacluster_backup_repository_up", catalog["state"] == "readable", stanza=stanza)
    if catalog["state"] != "readable":
        return
    backups = catalog["backups"]
    emit("hacluster_backup_damaged", any(backup["is_damaged"] for backup in backups[-1:]), stanza=stanza)
    good = [backup for backup in backups if backup["is_usable"]]
    for kind in ("any", "full"):
        ends = [backup["completed"] for backup in good if kind in ("any", backup["kind"])]
        emit("hacluster_backup_last_success_timestamp_seconds", max(ends, default=0), stanza=stanza, type=kind)
    emit("hacluster_backup_size_bytes", sum(backup["stored"] for backup in backups), stanza=stanza)


if __name__ == "__main__":
    for name, data in json.loads(os.environ["STANZAS"]).items():
        if Path(data, "PG_VERSION").exists() and not Path(data, "standby.signal").exists():
            with check(f"repository of {name}"):
                emit_stanza(name)
