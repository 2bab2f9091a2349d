"""The record of an online upgrade on one member."""

import dataclasses
import json
from typing import Literal

from hacluster_node.common import read_object, write_durably
from hacluster_node.pgbackrest.instance import UPGRADE_STATE

WORK = UPGRADE_STATE.parent


@dataclasses.dataclass
class State:
    # The data directory of each of the two versions.
    directories: dict[str, str]
    # The member that replicates between the versions.
    primary: str
    # The version that was live when the replication began. It differs from Patroni's right after a switch.
    publisher: int
    # In "finishing", the switch is complete except for `apply` and a backup.
    phase: Literal["copying", "replicating", "finishing"] = "copying"
    # By version, the hashes of the objects that logical replication does not keep equal.
    definitions: dict[str, dict[str, str]] = dataclasses.field(default_factory=dict)

    @classmethod
    def load(cls) -> "State | None":
        return cls(**read_object(UPGRADE_STATE)) if UPGRADE_STATE.exists() else None

    def save(self) -> None:
        WORK.mkdir(exist_ok=True)
        WORK.chmod(0o755)
        write_durably(UPGRADE_STATE, json.dumps(dataclasses.asdict(self)))

    def other_version(self, version: int) -> int:
        return next(int(other) for other in self.directories if int(other) != version)
