"""The states that this node's watcher recorded."""

import time

from hacluster_node.recorder import store
from hacluster_node.recorder.store import Json


def recorded_states(since: float) -> list[Json]:
    """Returns the states from the last one before `since`, without repeats."""
    states: list[Json] = []
    for state in store.read(store.POSTGRES / "states", 0):
        if state["time"] <= since:
            states = [state]
        elif not states or state | {"time": 0} != states[-1] | {"time": 0}:
            states.append(state)
    last_run = store.HEARTBEAT.stat().st_mtime if store.HEARTBEAT.exists() else 0
    if states and last_run < time.time() - 10:
        states.append({"time": max(last_run, states[-1]["time"]), "state": "unobserved", "standbys": ""})
    return states
