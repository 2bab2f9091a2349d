"""Agrees with an application's other nodes, through etcd, on its latest release and on who runs a job.

Without etcd, or while it is unavailable, every node decides for itself.
"""

import json
import re
import time
from typing import Any

from hacluster_node.common import Failure, Json, attempts
from hacluster_node.etcd.client import etcdctl
from hacluster_node.systemd import next_run

from .container import CONFIG, Settings
from .images import read_json

# After a power failure, etcd needs this long for its first election.
BOOT_SECONDS = 30
# A failover can take etcd's leader with it.
ELECTION_SECONDS = 10


def exchange(key: str, value: Json | None, seconds: float) -> Any:
    """Returns the key's value if another node wrote it, and atomically replaces it with `value`, if that is given."""
    import base64

    if not (etcd := read_json(CONFIG.with_name("apps-etcd.json"))):
        return None
    key = f"/hac-apps/{key}"
    request = ["put", "--prev-kv", key, json.dumps(value | {"node": etcd["node"]})] if value else ["get", key]
    for _ in attempts(seconds, 0.5):
        try:
            login = {"certificate": f"{CONFIG}/etcd", "ca": f"{CONFIG}/ca.crt"}
            response = json.loads(etcdctl(",".join(etcd["endpoints"]), *request, "--write-out=json", **login))
        except Failure as failure:
            cause = failure
            continue
        row = response.get("prev_kv") or response.get("kvs", [{}])[0]
        stored = json.loads(base64.b64decode(row["value"])) if row else None
        return stored if stored and stored["node"] != etcd["node"] else None
    print(f"continuing without etcd: {cause}", flush=True)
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
    latest = exchange(f"{name}/release", None, 1)
    is_later = latest and latest["time"] > released and latest["fingerprint"] != fingerprint(settings)
    return latest["node"] if is_later else None


def claim_run(name: str, job: str, schedule: str) -> str | None:
    """Returns another node that has claimed this run. The time of the following run identifies it on every node."""
    claim = {"next": next_run(schedule, time.time())}
    earlier = exchange(f"{name}/job/{job}", claim, ELECTION_SECONDS)
    return earlier["node"] if earlier and earlier["next"] == claim["next"] else None
