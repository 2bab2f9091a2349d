"""Summarizes the logs of client.py. Arguments: the first primary and the logs. Input: the stored ids."""

import json
import math
import sys
from pathlib import Path


def longest(attempts):
    return round(max((one["ended"] - one["began"] for one in attempts), default=0), 2)


primary, *logs = sys.argv[1:]
attempts = [json.loads(line) for log in logs for line in Path(log).read_text().splitlines()]
commits = sorted((one for one in attempts if "row" in one), key=lambda one: one["ended"])
old = [one for one in commits if one["timeline"] == commits[0]["timeline"]]
new = [one for one in commits if one["timeline"] != commits[0]["timeline"]]
takeover = new[0]["ended"] if new else math.inf
# The fault follows the last commit within the clients' interval of 0.1 s.
failure = max(one["ended"] for one in old if one["ended"] < takeover)
received_late = [one for one in old if one["ended"] > takeover]
# TCP repeats a response that the partition cut off, so a client on another node can receive it after the healing.
delayed = [one for one in received_late if one["node"] != primary and one["began"] < failure + 0.1]
late = [one for one in received_late if one not in delayed]
pooled = [
    one for one in attempts if one["path"] == "pooler" and one["node"] != primary and one["began"] > failure + 0.1
]
summary = {
    "commits": len(commits),
    "clients": len({(one["node"], one["path"]) for one in commits}),
    "timelines": len({one["timeline"] for one in commits}),
    "lost": len({one["row"] for one in commits} - set(sys.stdin.read().split())),
    "delayed": len(delayed),
    "late": len(late),
    "late_and_new": sum(one["began"] > takeover for one in late),
    "downtime": next((round(one["ended"] - failure, 2) for one in new if one["path"] == "vip"), None),
    "stall": longest(one for one in commits if (one["node"], one["path"]) == (primary, "direct")),
    "pooled": sum(one["began"] < takeover for one in pooled),
    "pooled_wait": longest(pooled),
    "pooled_errors": sorted({one["error"] for one in pooled if "error" in one}),
}
print(json.dumps(summary))
