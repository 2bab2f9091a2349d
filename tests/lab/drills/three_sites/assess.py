"""Usage: assess.py EVENTS ROWS NODE...

Fails if an acknowledged row is missing, or two servers were primaries at once. Prints the longest time without a write
on any of the given nodes, in seconds.
"""

import json
import math
import sys
from itertools import groupby, pairwise
from pathlib import Path

events = sorted(map(json.loads, Path(sys.argv[1]).read_text().splitlines()), key=lambda event: event["time"])
writes = [event for event in events if event["kind"] == "write"]
if lost := {event["row"] for event in writes} - set(Path(sys.argv[2]).read_text().split()):
    sys.exit(f"{len(lost)} of {len(writes)} acknowledged rows are lost")

# The samples of two simultaneous primaries would alternate.
primaries = [node for node, _ in groupby(event["node"] for event in events if event["kind"] == "primary")]
if not primaries or len(primaries) != len(set(primaries)):
    sys.exit(f"expected one primary at a time, but observed {primaries}")

times = ([event["time"] for event in writes if event["node"] == node] for node in sys.argv[3:])
print(math.ceil(max(max(after - before for before, after in pairwise(of_node)) for of_node in times)))
