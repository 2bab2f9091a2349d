"""The requests that every member serves, and those of a replica."""

import contextlib
import dataclasses
import fcntl
import re
from pathlib import Path
from typing import IO

from hacluster_node.host_agent.process import AgentError, Json, Progress, execute, run, shielded, wait_until
from hacluster_node.host_agent.protocol import send
from hacluster_node.pgbackrest.copies import free_bytes, remove_tree
from hacluster_node.pgbackrest.patroni import Patroni
from hacluster_node.pgbackrest.server import stop_unit

from .conversion import base_backup, replication_conninfo, work_directory
from .definitions import PREFIX
from .link import remove_publications
from .server import UNIT, Server, spare_log
from .state import WORK, State
from .switch import accepts_clients

# The spare server's port, relative to the live one.
PORT_OFFSET = 20
# After the connection is lost, the primary gets this long to finish a switch.
SWITCH_SECONDS = 20
STREAMING_SECONDS = 30
# The copy, its own WAL, and the WAL that a slot can retain.
NEEDED_MEBIBYTES = """
select (select sum(pg_database_size(oid)) * 1.1 / 1048576 from pg_database)::bigint + sum(setting::int)
from pg_settings where name in ('max_wal_size', 'max_slot_wal_keep_size')
"""
ENCRYPTION = Path("/etc/hacluster-encryption/settings")
IS_STREAMING = "select count(*) from pg_stat_wal_receiver where status = 'streaming' and received_tli > 0"


def slot_name(member: str) -> str:
    """Returns the name that Patroni gives the slot of a member."""
    return re.sub(r"[-.]", "_", member.lower())


class Member:
    """Each public method is a request, except for `live`, `spare` and `clean_up`."""

    def __init__(self, fields: Json) -> None:
        self.port, self.wanted, self.wanted_data = fields["port"], fields["version"], fields["data"]
        self.patroni, self.state = Patroni(), State.load()
        self.progress: Progress = lambda text: send({"progress": text})
        self.step_lock: IO[str] | None = None
        self.is_following = False

    @property
    def name(self) -> str:
        return str(self.patroni.config["name"])

    @property
    def login(self) -> Json:
        return dict(self.patroni.config["postgresql"]["authentication"]["replication"])

    def live(self) -> Server:
        return Server(self.port, self.patroni.version, Path(self.patroni.config["postgresql"]["data_dir"]))

    def spare(self) -> Server:
        assert self.state is not None
        version = self.state.other_version(self.patroni.version)
        return Server(self.port + PORT_OFFSET, version, Path(self.state.directories[str(version)]))

    def begin(self) -> None:
        """Takes the lock that makes the next run wait until this agent has cleaned up."""
        self.step_lock = Path("/run/hacluster/step.lock").open("a")  # noqa: SIM115
        fcntl.flock(self.step_lock, fcntl.LOCK_EX)
        self.patroni, self.state = Patroni(), State.load()

    def inspect(self) -> Json:
        cluster, live = self.patroni.cluster(), self.live()
        return {
            "version": live.version,
            "is_leader": cluster["leader"] == self.name,
            "is_paused": cluster["is_paused"],
            "is_healthy": accepts_clients(live),
            "state": self.state and dataclasses.asdict(self.state) | {"spare": self.spare().version},
        }

    def check_encryption(self) -> None:
        """Checks that the inventory's data directory is on the encrypted volume, if the node has one."""
        live, target = self.live().data, Path(self.wanted_data)
        current, new = (next(filter(Path.exists, path.parents)).stat().st_dev for path in (live, target))
        if ENCRYPTION.exists() and new != current and not self.state:
            hint = f'set data = "{live.parent}/data-{self.wanted}" in [postgres]'
            raise AgentError(f"{target} is not on the encrypted volume", hint)

    def check_directory(self) -> None:
        """Checks that the inventory's data directory is that of the existing copy, or can take a new one."""
        live, target = self.live(), Path(self.wanted_data)
        if self.state:
            if (spare := self.spare()).data != target:
                message = f"the data of PostgreSQL {spare.version} is in {spare.data}, but the inventory names {target}"
                raise AgentError(message, f'set data = "{spare.data}" in [postgres]')
            return
        if target == live.data or target.is_mount() or any(target.glob("*")):
            raise AgentError(f"{target} is a mount point or is not empty", "set data in [postgres] to a new directory")
        if (free := free_bytes(target) >> 20) < (needed := live.admin.value(NEEDED_MEBIBYTES)):
            message = f"{target.parent} has {free} MiB free, but the copy and the WAL can need {needed} MiB"
            raise AgentError(message, "free space, lower max_slot_wal_keep_size or max_wal_size, or use --link")

    def record(self, primary: str) -> None:
        if self.state:
            return
        live = self.live()
        self.state = State(
            {str(live.version): str(live.data), str(self.wanted): self.wanted_data}, primary, live.version
        )
        self.state.save()
        run(["install", "-d", "-o", "postgres", "-g", "postgres", str(Path(self.wanted_data).parent)])

    def follow(self, address: str, settings: dict[str, str]) -> None:
        """Runs the spare data as a standby of the primary's spare server, whose port becomes the usual one."""
        spare, slot = self.spare(), slot_name(self.name)
        ports = f"{spare.port},{self.port}"
        conninfo = replication_conninfo(self.login, host=f"{address},{address}", port=ports, application_name=self.name)
        settings |= {"primary_conninfo": conninfo, "primary_slot_name": slot, "listen_addresses": ""}
        settings["wal_retrieve_retry_interval"] = "200ms"

        def start() -> bool:
            spare.write("standby.signal", "")
            spare.start_as_spare(settings)
            with spare.connect("postgres") as session:
                # A standby also streams for a moment if it has diverged, or requests WAL that is gone.
                is_streaming = wait_until(lambda: bool(session.value(IS_STREAMING)), STREAMING_SECONDS)
                return is_streaming and not wait_until(lambda: not session.value(IS_STREAMING), 1)

        self.is_following = True
        with contextlib.suppress(AgentError, OSError):
            if spare.system_id and start():
                return
        self.progress("copying the upgraded data")
        stop_unit(UNIT)
        remove_tree(spare.data)
        base_backup(spare, replication_conninfo(self.login, host=address, port=str(spare.port)), slot)
        if not start():
            raise AgentError(f"the copy does not stream from the primary:\n{spare_log()}")

    def _is_superseded(self) -> bool:
        """Returns whether etcd names the spare data."""
        return self.state is not None and self.spare().system_id == self.patroni.system_id()

    def retire(self) -> None:
        """Stops the data that a switch has replaced."""
        if self._is_superseded():
            live = self.live()
            run(["systemctl", "stop", "patroni"], timeout=600)
            if live.pid:
                run([live.program("pg_ctl"), "stop", "-m", "fast", "-D", str(live.data)], postgres=True)

    def adopt(self) -> None:
        """Makes Patroni run the data that etcd names. This also repairs a switch that a crash has cut short."""
        with shielded():
            if self._is_superseded():
                self.retire()
                spare = self.spare()
                stop_unit(UNIT)
                self.patroni.use_data(spare.data, spare.version)
            self.is_following = False
            run(["systemctl", "start", "patroni"])

    def wait_until_running(self) -> None:
        def is_running() -> bool:
            return self.patroni.is_primary() or (
                self.patroni.state().get("state") == "running" and accepts_clients(self.live())
            )

        if not wait_until(is_running, 180, 0.2):
            raise AgentError("PostgreSQL did not start under Patroni", "see `hacluster logs postgres`")

    def discard(self) -> None:
        """Deletes the spare data, and ends the replication to it."""
        if self._is_superseded():
            raise AgentError("the switch is unfinished", "finish it with `hacluster upgrade --online`")
        with shielded():
            stop_unit(UNIT)
            # After a failover during the copy, the publications are on a member without a record.
            # If the server is down, its logical slots stay until the next discard.
            if accepts_clients(live := self.live()):
                remove_publications(live)
            if self.name == (self.patroni.cluster()["leader"] or (self.state and self.state.primary)):
                self.patroni.ignore_slots(PREFIX, [])
            if self.state:
                for directory in (self.spare().data, work_directory(self.spare().data), WORK):
                    remove_tree(directory)
            self.state = None

    def clean_up(self, is_connected: bool) -> str | None:
        try:
            if self.is_following:
                wait_until(self._is_superseded, 0 if is_connected else SWITCH_SECONDS, 1)
                self.adopt()
        except AgentError as error:
            return f"{error}; run `hacluster upgrade --online` again"
        finally:
            if self.is_following or (self.step_lock and self.state and self.state.primary != self.name):
                execute(["systemctl", "stop", UNIT], timeout=600)
        return None
