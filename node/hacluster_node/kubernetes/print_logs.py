"""Prints the output of this node's pods as `journalctl --output=json` would, and takes the same options.

It reads the kubelet's current log file of each container, so it works while the Kubernetes API is down.
"""

import argparse
import heapq
import itertools
import json
import signal
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import NamedTuple


class Entry(NamedTuple):
    microseconds: int
    pod: str
    line_number: int
    message: str


def read_backwards(path: Path) -> Iterator[Entry]:
    """Yields the entries of NAMESPACE_POD_UID/CONTAINER/N.log, whose lines are `TIME STREAM TAG MESSAGE`."""
    try:
        # The last element is empty, or a line that is still being written.
        lines = path.read_bytes().split(b"\n")[:-1]
    except FileNotFoundError:
        return
    for number in reversed(range(len(lines))):
        try:
            time, _, _, message = lines[number].decode(errors="replace").split(" ", 3)
            microseconds = round(datetime.fromisoformat(time).timestamp() * 1e6)
        except ValueError:
            # A power failure can leave a corrupt line.
            continue
        yield Entry(microseconds, path.parts[-3].split("_")[1], number, message)


def parse_time(text: str) -> int:
    return round(float(text.removeprefix("@")) * 1e6)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--directory", type=Path, default="/var/log/pods")
    parser.add_argument("--namespace", action="append")
    parser.add_argument("--since", type=parse_time, default=0)
    parser.add_argument("--until", type=parse_time, default=float("inf"))
    parser.add_argument("--cursor", type=json.loads)
    parser.add_argument("--reverse", action="store_true")
    options = parser.parse_args()
    start = tuple(options.cursor or [options.since])
    files = [path for name in options.namespace for path in options.directory.glob(f"{name}_*/*/*.log")]
    entries = itertools.takewhile(lambda entry: entry >= start, heapq.merge(*map(read_backwards, files), reverse=True))
    for entry in entries if options.reverse else sorted(entries):
        if entry.microseconds <= options.until:
            position = {"__CURSOR": json.dumps(entry[:3]), "__REALTIME_TIMESTAMP": str(entry.microseconds)}
            print(json.dumps({**position, "UNIT": entry.pod, "MESSAGE": entry.message}))


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    main()
