"""The entry point of `/etc/pgbackrest/beside`, which starts a temporary instance without the control machine.

Standard input has the port and the options of `pgbackrest restore`, each followed by a NUL.
"""

import signal
import sys

from hacluster_node import exit_on
from host_agent.process import AgentError, Json, cancel, shielded

from .archive import Archive
from .copies import Copy, tablespaces
from .instance import Instance
from .server import RecoveryServer, stop_unit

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


def main(fields: Json) -> None:
    port, *options = sys.stdin.read().split("\0")[:-1]
    signal.signal(signal.SIGTERM, lambda *_: cancel())
    with exit_on(AgentError, OSError):
        stop_unit("postgres-beside")
        copy = Copy.beside(Instance.parse(fields))
        server = RecoveryServer(copy, lambda _: None, "Nice=10", "IOSchedulingClass=idle")
        try:
            recover(server, options)
            server.serve_beside(int(port))
        except BaseException:
            with shielded():
                server.close()
            raise
