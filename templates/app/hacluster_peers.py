"""Agrees with an application's other nodes, through etcd, on its latest release and on who runs a job.

Without etcd, or while it is unavailable, every node decides for itself.
"""

import json
import re
import time
from typing import Any

from hacluster_container import CONFIG, Settings
from hacluster_images import read_json
from hacluster_node import Json, attempts, execute

# After a power failure, etcd needs this long for its first election.
BOOT_SECONDS = 30
# A failover can take etcd's leader with it.
ELECTION_SECONDS = 10


def exchange(key: str, value: Json | None, seconds: float) -> Any:
    """Returns the key's value if another node wrote it, and atomically replaces it with `value`, if that is given."""
    import base64

    if not (etcd := read_json(CONFIG.with_name("apps-etcd.json"))):
        return None
    files = [f"--cacert={CONFIG}/ca.crt", f"--cert={CONFIG}/etcd.crt", f"--key={CONFIG}/etcd.key"]
    options = [*files, "--command-timeout=2s", "--write-out=json", "--endpoints=" + ",".join(etcd["endpoints"])]
    key = f"/hac-apps/{key}"
    request = ["put", "--prev-kv", key, json.dumps(value | {"node": etcd["node"]})] if value else ["get", key]
    for _ in attempts(seconds, 0.5):
        if (result := execute("/usr/bin/etcdctl", *options, *request)).returncode == 0:
            response = json.loads(result.stdout)
            row = response.get("prev_kv") or response.get("kvs", [{}])[0]
            stored = json.loads(base64.b64decode(row["value"])) if row else None
            return stored if stored and stored["node"] != etcd["node"] else None
    print(f"continuing without etcd: {result.stderr.strip().splitlines()[-1]}", flush=True)
    return None


def fingerprint(settings: Settings) -> str:
    """Identifies a release on every node, although its addresses depend on the node."""
    import hashlib

    inputs = json.dumps([settings.get(name) for name in ("command", "entrypoint", "env", "files")], sort_keys=True)
    return hashlib.sha256((settings["image"] + re.sub(r"\d+(\.\d+){3}", "", inputs)).encode()).hexdigest()


def announce_release(name: str, settings: Settings) -> None:
    exchange(f"{name}/release", {"fingerprint": fingerprint(settings), "time": time.time()}, ELECTION_SECONDS)


def node_with_later_release(name: str, settings: Settings, released: float) -> str | None:
    """The time matters, because a release is not announced while etcd is unavailable."""
    latest = exchange(f"{name}/release", None, BOOT_SECONDS)
    is_later = latest and latest["time"] > released and latest["fingerprint"] != fingerprint(settings)
    return latest["node"] if is_later else None


def next_run(schedule: str, after: float) -> int:
    """Returns the next time of a systemd calendar event, or 0 if there is none."""
    import calendar

    shown = execute("env", "LC_ALL=C", "systemd-analyze", "calendar", f"--base-time=@{int(after)}", "--", schedule)
    found = re.search(r"(?:elapse|UTC\)): \w+ (\S+ \S+) UTC", shown.stdout)
    return calendar.timegm(time.strptime(found[1], "%Y-%m-%d %H:%M:%S")) if found else 0


def claim_run(name: str, job: str, schedule: str) -> str | None:
    """Returns another node that has claimed this run. The time of the following run identifies it on every node."""
    claim = {"next": next_run(schedule, time.time())}
    earlier = exchange(f"{name}/job/{job}", claim, ELECTION_SECONDS)
    return earlier["node"] if earlier and earlier["next"] == claim["next"] else None
