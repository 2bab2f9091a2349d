"""Checks the local Nomad agent, and drains its client around a restart."""

import json
import os
from contextlib import suppress
from pathlib import Path

from .api import DATA, SECOND, SETTINGS, Failure, Json, get, put, request, wait_until

# This file distinguishes the drain for a restart from a drain by the operator, which must outlast a restart.
DRAINED = DATA / "drained-for-restart"
# systemd deletes this file when the drained agent stops.
STILL_RUNNING = Path("/run/nomad/drained")


def local_node() -> Json:
    node: Json | None = None
    with suppress(FileNotFoundError):
        node = get(f"node/{(DATA / 'client/client-id').read_text().strip()}")
    if not node:
        raise Failure("the client has not registered with the servers")
    return node


def is_schedulable(node: Json) -> bool:
    return bool(node["Status"] == "ready" and node["SchedulingEligibility"] == "eligible")


def check_agent() -> None:
    """Checks the agent without a token, because a new token becomes valid only after the restarts."""
    if not json.loads(request("GET", "status/leader", is_anonymous=True)):
        raise Failure("Nomad has no leader")
    if DRAINED.exists() and not STILL_RUNNING.exists():
        raise Failure("the client is still drained after its restart")


def check_client() -> None:
    node = local_node()
    if node["Status"] != "ready":
        raise Failure(f"the client is {node['Status']}")
    if not node["Drivers"].get("docker", {}).get("Healthy"):
        raise Failure("the client cannot use Docker")


def drain() -> None:
    node = local_node()
    path, deadline = f"node/{node['ID']}", SETTINGS["drain_deadline"]
    if not is_schedulable(node) or sum(map(is_schedulable, get("nodes"))) < 2:
        print("not draining: the client is already ineligible, or no other client can take its allocations")
        return
    STILL_RUNNING.touch()
    with DRAINED.open("w") as marker:
        os.fsync(marker)
    put(f"{path}/drain", {"DrainSpec": {"Deadline": deadline * SECOND, "IgnoreSystemJobs": True}})

    def is_drained() -> bool:
        if get(path)["DrainStrategy"]:
            return False
        stopping = [one for one in get(f"{path}/allocations") if one["DesiredStatus"] != "run"]
        return all(one["ClientStatus"] != "running" for one in stopping)

    wait_until("the allocations to stop", deadline + 30, is_drained)


def undrain() -> None:
    if DRAINED.exists():
        put(f"node/{local_node()['ID']}/drain", {"DrainSpec": None, "MarkEligible": True})
        DRAINED.unlink(missing_ok=True)
