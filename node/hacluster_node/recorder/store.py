"""The recorder's history: one file of JSON lines for each series and day."""

import json
import os
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from hacluster_node.common import Json as Json
from hacluster_node.common import read_object

# The user postgres writes the first directory, and root the second.
POSTGRES = Path("/var/lib/hacluster-recorder/postgres")
SAMPLES = Path("/var/lib/hacluster-recorder/samples")
# Contains the boot ID. Its modification time is the last time at which the watcher ran.
HEARTBEAT = POSTGRES / "heartbeat"
DAY = 86400


def settings() -> Json:
    return read_object("/usr/local/lib/hacluster-recorder/settings.json")


def file_name(at: float) -> str:
    return time.strftime("%Y-%m-%d.jsonl", time.gmtime(max(at, 0)))


def append(series: Path, record: Json) -> None:
    """Stores a record that has a `time`, and deletes the expired files of the series."""
    series.mkdir(exist_ok=True)
    oldest = file_name(time.time() - settings()["retention_days"] * DAY)
    for path in series.iterdir():
        if path.name < oldest:
            path.unlink(missing_ok=True)
    with open(series / file_name(record["time"]), "a") as file:
        # The newline comes first, to end a record that a power loss or a full disk cut off.
        file.write("\n" + json.dumps(record, separators=(",", ":")))
        file.flush()
        os.fsync(file)


def read(series: Path, since: float) -> Iterator[Json]:
    for path in sorted(path for path in series.glob("*.jsonl") if path.name >= file_name(since)):
        for line in path.read_bytes().splitlines():
            with suppress(ValueError):
                if (record := json.loads(line))["time"] >= since:
                    yield record
