"""Prints the CPU use of hacluster's timers, checks and helpers on this node, in percent of one core.

Argument: the seconds to measure. The work that a check causes in a service is not included.
"""

import os
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path


def ticks():
    used = Counter()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, IndexError):
            fields = (process / "stat").read_text().rpartition(")")[2].split()
            own, children = int(fields[11]) + int(fields[12]), int(fields[13]) + int(fields[14])
            words = (process / "cmdline").read_text().split("\0")
            if process.name == "1":
                used["timers and helpers"] += children
            elif words[0].endswith("keepalived"):
                used["VIP checks"] += children
            elif fields[1] == "1" and "python" in words[0] and any(w.startswith("/usr/local/") for w in words[1:3]):
                used["timers and helpers"] += own + children
    return used


seconds, before = int(sys.argv[1]), ticks()
time.sleep(seconds)
percent = {name: count * 100 / os.sysconf("SC_CLK_TCK") / seconds for name, count in (ticks() - before).items()}
parts = ", ".join(f"{name} {value:.1f} %" for name, value in sorted(percent.items()))
print(f"{os.uname().nodename}: {sum(percent.values()):.1f} % ({parts})")
