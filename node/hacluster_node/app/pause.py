"""The record of `hacluster app stop`, which outlasts releases and reboots."""

import json
import time

from hacluster_node.common import Json, write_durably

from .images import STATE, read_json
from .peers import ELECTION_SECONDS, exchange


class Pause:
    def __init__(self, name: str) -> None:
        self.key = f"{name}/pause"
        self.path = STATE / name / "pause.json"

    def record(self) -> Json:
        return dict(read_json(self.path) or {"is_stopped": False, "time": 0})

    def is_stopped(self) -> bool:
        return bool(self.record()["is_stopped"])

    def store(self, is_stopped: bool, operator: str) -> None:
        write_durably(self.path, json.dumps({"is_stopped": is_stopped, "time": time.time(), "operator": operator}))

    def announce(self) -> None:
        exchange(self.key, self.record(), ELECTION_SECONDS)

    def catch_up(self, seconds: float) -> None:
        """Takes over a stop or a start that happened while this node was down, or before it had the application."""
        latest = exchange(self.key, None, seconds)
        if latest and latest["time"] > self.record()["time"]:
            write_durably(self.path, json.dumps(latest))
