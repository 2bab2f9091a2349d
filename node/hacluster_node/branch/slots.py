"""The places of branches. A slot is a port, a directory and a unit that deletes the directory when it stops."""

import json
import shutil
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from pathlib import Path

from hacluster_node.common import Json, file_lock, read_object
from hacluster_node.host_agent.process import AgentError, run
from hacluster_node.pgbackrest.copies import is_mount_point, remove_tree
from hacluster_node.pgbackrest.server import stop_unit

ROOT = Path("/var/lib/postgresql/branches")
RUNTIME = Path("/run/hacluster-branches")
# The firewall has the same ports.
PORTS = range(15450, 15458)
NEVER = 1 << 40
# Ends at the expiry time, if the server has died, or if the disk is almost full.
GUARD = """expires=$1 server=1; while sleep 2; do read -r expires server <"$RUNTIME_DIRECTORY/limits"
((EPOCHSECONDS < expires)) || exec echo 'the branch has expired'
[[ -e /proc/$server ]] || exec echo 'the server of the branch has stopped'
(($(stat -f -c '%a * %S' "$2") >= $3)) || exec echo 'the disk is almost full, so the branch is deleted'; done"""


def node_lock() -> AbstractContextManager[None]:
    """Orders the changes to this node's slots and snapshots."""
    return file_lock(RUNTIME / "lock")


def reserved_bytes() -> int:
    """Returns the free space that branches leave to production. A file system of their own may fill up."""
    return 0 if is_mount_point(ROOT) else min(shutil.disk_usage(ROOT).total // 10, 10 << 30)


@dataclass(frozen=True)
class Slot:
    port: int

    @classmethod
    def in_use(cls) -> list["Slot"]:
        return [slot for slot in map(cls, PORTS) if slot.runtime.exists()]

    @classmethod
    def allocate(cls, name: str | None, expires: int) -> "Slot":
        """Takes a slot for a branch, or for the base copy if there is no name. Requires the node's lock."""
        ROOT.mkdir(exist_ok=True)
        ROOT.chmod(0o755)
        free = [slot for slot in map(cls, PORTS) if not slot.runtime.exists()]
        if not free:
            raise AgentError(
                f"all {len(PORTS)} ports for branches are in use", "delete one with `hacluster branch delete`"
            )
        # A power loss leaves directories behind.
        for slot in free:
            remove_tree(slot.root)
        slot = free[0]
        properties = [
            "Type=exec",
            f"RuntimeDirectory={slot.runtime.relative_to('/run')}",
            f"ExecStopPost=-systemctl stop {slot.unit}-postgres",
            f"ExecStopPost=rm -rf --one-file-system {slot.root}",
            "TimeoutStopSec=1h",
        ]
        guard = ["bash", "-c", GUARD.replace("$", "$$"), "guard", str(expires), str(ROOT), str(reserved_bytes())]
        unit = ["systemd-run", "--quiet", "--collect", f"--unit={slot.unit}", "--description=a branch of PostgreSQL"]
        run([*unit, *(f"--property={line}" for line in properties), *guard])
        slot.root.mkdir()
        slot.root.chmod(0o755)
        slot.update(name=name, port=slot.port, expires=expires, is_ready=False)
        return slot

    @property
    def unit(self) -> str:
        return f"hacluster-branch-{self.port}"

    @property
    def root(self) -> Path:
        return ROOT / str(self.port)

    @property
    def runtime(self) -> Path:
        return RUNTIME / str(self.port)

    def record(self) -> Json:
        with suppress(FileNotFoundError):
            return read_object(self.runtime / "record.json")
        return {}

    def is_base(self) -> bool:
        return self.record().get("name", "") is None

    def update(self, **fields: object) -> None:
        record = self.record() | fields
        limits = f"{record['expires']} {record.get('server', 1)}"
        for name, text in [("record.json", json.dumps(record)), ("limits", limits)]:
            (self.runtime / "new").write_text(text + "\n")
            (self.runtime / "new").rename(self.runtime / name)

    def release(self) -> None:
        stop_unit(self.unit)
