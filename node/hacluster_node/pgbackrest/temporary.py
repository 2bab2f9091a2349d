"""Restores a backup into a temporary instance on a local socket, as `hacluster restore --clone` does.

usage: beside start cluster|timescaledb PORT [OPTION of pgbackrest restore]...

Stopping the unit postgres-beside removes the instance.
"""

import shutil
import signal
import sys

from hacluster_node.common import exit_on, read_object
from hacluster_node.host_agent.process import AgentError, Json, cancel, execute, shielded

from .archive import Archive
from .copies import Copy, tablespaces
from .instance import Instance
from .server import RecoveryServer, stop_unit
from .stanzas import SETTINGS

# Without a target, recovery aims beyond the archive, and so pauses at its end.
END_OF_WAL = {"recovery_target_lsn": "FFFFFFFF/0"}


def recover(server: RecoveryServer, options: list[str]) -> None:
    archive = Archive(server.instance)
    chosen = [option.removeprefix("--set=") for option in options if option.startswith("--set=")]
    for label in chosen or [backup["label"] for backup in archive.info["backups"][-1:]]:
        for location in archive.tablespaces(label):
            server.copy.add_tablespace(location)
    for location in tablespaces(server.instance.data):
        server.copy.add_tablespace(location)
    targets = server.restore_backup(options, 0)
    timeline = targets.pop("recovery_target_timeline", "latest")
    inclusive = targets.pop("recovery_target_inclusive", "on")
    targets.pop("recovery_target_action", None)
    ((setting, value),) = (targets or END_OF_WAL).items()
    server.replay(timeline, {"setting": setting, "value": value, "inclusive": inclusive}, None if targets else 0)


def start(fields: Json, port: int, options: list[str]) -> None:
    signal.signal(signal.SIGTERM, lambda *_: cancel())
    instance = Instance.parse(fields)
    stop_unit("postgres-beside")
    # The live server must keep enough free space. du fails if that server deletes a file.
    needed = int(execute(["du", "-smL", str(instance.data)]).stdout.partition("\t")[0] or 0) * 3 // 2
    if (free := shutil.disk_usage(f"/var/lib/postgresql/{instance.version}").free >> 20) < needed:
        raise AgentError(f"nothing was restored: {free} MB are free, but {needed} MB are needed")
    server = RecoveryServer(Copy.beside(instance), lambda _: None, "Nice=10", "IOSchedulingClass=idle")
    try:
        recover(server, options)
        server.serve_beside(port)
    except BaseException:
        with shielded():
            server.close()
        raise


if __name__ == "__main__":
    instances = read_object(SETTINGS)["instances"]
    if len(sys.argv) < 4 or sys.argv[1] != "start" or sys.argv[2] not in instances:
        sys.exit(__doc__)
    with exit_on(AgentError, OSError):
        start(instances[sys.argv[2]], int(sys.argv[3]), sys.argv[4:])
