"""The steps of a restore on one host, and the cleanup after an unfinished restore."""

import dataclasses
import fcntl
from pathlib import Path
from typing import IO

from hacluster_node.host_agent.process import AgentError, Json, Progress, execute, run, shielded, wait_until

from . import copies
from .archive import Archive
from .copies import Copy
from .damage import find_damage
from .export import MaskedExport
from .instance import UPGRADE_STATE, Instance
from .patroni import Patroni
from .server import RecoveryServer, stop_unit

START_SECONDS = 180
# After the connection is lost, the restoring host gets this long to finish the switch.
LEADER_SECONDS = 120


class Restore:
    """Each public method except `clean_up` is a request."""

    def __init__(self, instance: Instance, progress: Progress) -> None:
        self.instance, self.progress = instance, progress
        self.archive = Archive(instance)
        self.patroni = Patroni() if instance.unit == "patroni" else None
        self.step_lock: IO[str] | None = None
        self.server: RecoveryServer | None = None
        self.must_restart = False
        self.is_overwritten = False
        self.export: MaskedExport | None = None

    def inspect(self) -> Json:
        data = self.instance.data
        control = self.instance.control_data(data)
        unmovable = copies.unmovable_location(data)
        return {
            "timeline": self._highest_timeline(),
            "checkpoint": control.get("Latest checkpoint location"),
            "is_primary": self.instance.is_primary(),
            "has_clone": execute(["systemctl", "is-active", "postgres-beside"]).returncode == 0,
            "free_bytes": copies.free_bytes(data),
            "free_bytes_beside": copies.free_bytes(Path(f"/var/lib/postgresql/{self.instance.version}")),
            "unmovable": unmovable and str(unmovable),
            "kept": copies.list_slots(data, copies.KEPT_PREFIX),
            "partly_discarded": copies.list_slots(data, copies.DISCARDED_PREFIX + copies.KEPT_PREFIX),
        }

    def cluster(self) -> Json | None:
        return self.patroni.cluster() if self.patroni else None

    def archive_current_wal(self) -> bool:
        return self.instance.archive_current_wal()

    def select_database(self, time: float | None, label: str | None) -> bool:
        return self.archive.select_database(time, label)

    def catalog(self, exact_since: float) -> Json:
        return self.archive.catalog(exact_since)

    def damage(self) -> Json | None:
        return find_damage(self.archive)

    def find_records(self, segments: list[str], kind: str, value: str) -> list[str]:
        return self.archive.find_records(segments, kind, value)

    def begin(self) -> None:
        """Takes the lock that makes the next run wait until this agent has cleaned up."""
        self.step_lock = Path("/run/hacluster/step.lock").open("a")  # noqa: SIM115
        fcntl.flock(self.step_lock, fcntl.LOCK_EX)

    def recover(self, mode: str, backup: Json, timeline: str, target: Json, end_of_archive: int | None) -> Json:
        if (
            mode != "beside"
            and UPGRADE_STATE.exists()
            and self.patroni
            and self.patroni.version != self.instance.version
        ):
            hint = "run `hacluster upgrade --discard` first"
            raise AgentError(f"an online upgrade keeps a copy for PostgreSQL {self.instance.version}", hint)
        stop_unit("postgres-beside" if mode == "beside" else "hacluster-recovery")
        instance = self.archive.instance
        if instance.version != self.instance.version:
            # The programs of an earlier version cannot read the live data directory.
            instance = dataclasses.replace(instance, data=Path("/nonexistent"))
        locations = [*self.archive.tablespaces(backup["label"]), *copies.tablespaces(self.instance.data)]
        if mode == "in_place":
            self.stop_service()
        copy = {"staged": Copy.staged, "beside": Copy.beside, "in_place": Copy.in_place}[mode](instance)
        self.server = RecoveryServer(copy, self.progress)
        for location in locations:
            copy.add_tablespace(location)
        try:
            self.server.restore_backup([f"--set={backup['label']}", f"--target-timeline={timeline}"], backup["size"])
            self.is_overwritten = copy.is_live
        finally:
            # pgBackRest removes pg_control before it changes any other file.
            self.is_overwritten |= copy.is_live and not (copy.data / "global/pg_control").exists()
        is_reached = self.server.replay(timeline, target, end_of_archive)
        return self.server.verify() | {"is_reached": is_reached}

    def reopen(self, slot: str) -> Json:
        stop_unit("hacluster-recovery")
        self.server = RecoveryServer(Copy.kept(self.instance, slot), self.progress)
        self.server.open_as_standby()
        return self.server.verify() | {"is_reached": True}

    def serve_beside(self, port: int, script: str) -> str:
        """Leaves the copy running with `script`, which dumps a table from it. Returns the script's path."""
        server = self._server()
        server.serve_beside(port)
        self.server = None
        return server.write_dump_script(port, script)

    def plan_export(self, database: str, rules: dict[str, str]) -> Json:
        """Checks masking rules against the recovered data."""
        assert self.patroni is not None
        self._server().promote({}, 1)
        password = self.patroni.config["postgresql"]["authentication"]["replication"]["password"]
        self.export = MaskedExport(self._server(), database, password)
        return self.export.plan(rules)

    def read_export(self) -> str | None:
        assert self.export is not None
        return self.export.read()

    def stop_service(self) -> int:
        """Stops PostgreSQL, and returns the highest timeline that this member has seen."""
        with shielded():
            state = execute(["systemctl", "is-active", self.instance.unit]).stdout.strip()
            self.must_restart |= state not in ("inactive", "failed")
            if self._is_installed():
                run(["systemctl", "stop", self.instance.unit], timeout=600)
            # A Patroni that was killed leaves PostgreSQL running.
            pg_ctl = [self.instance.program("pg_ctl"), "-D", str(self.instance.data)]
            is_recovering = self.server and self.server.copy.is_live
            if not is_recovering and execute([*pg_ctl, "status"], postgres=True).returncode == 0:
                run([*pg_ctl, "stop", "-m", "fast", "-t", "120"], postgres=True)
            return self._highest_timeline()

    def replace_data(self, run_id: str, histories: dict[str, str], highest_timeline: int) -> Json:
        """Promotes the recovered copy, makes it the live data directory and starts the service.

        This runs to its end even if the connection is lost, so that the cluster gets a primary.
        """
        server = self._server()
        with shielded():
            system_id = self.instance.control_data(server.copy.data)["Database system identifier"]
            known = self.instance.histories() if system_id == self.instance.system_id() else {}
            server.promote(known | {int(number): text for number, text in histories.items()}, highest_timeline)
            if self.patroni:
                server.query("set log_statement = none;" + self.patroni.password_statements())
            server.shut_down()
            if self.patroni:
                self.patroni.reset_cluster(system_id)
            kept = None if server.copy.is_live else server.copy.replace_live_files(copies.KEPT_PREFIX + run_id)
            is_other_version = bool(self.patroni and self.patroni.use_data(self.instance.data, self.instance.version))
            self.must_restart = self.is_overwritten = False
            if is_started := self._is_installed():
                execute(["systemctl", "start", "--no-block", self.instance.unit])
            server.close()
            self.server = None
        return {
            "system_id": system_id,
            "kept": None if is_other_version else kept and str(kept),
            "is_started": is_started,
            "is_other_version": is_other_version,
        }

    def wait_until_primary(self) -> int:
        """Waits until the restored instance accepts writes, and returns its timeline."""
        is_primary = self.patroni.is_primary if self.patroni else self.instance.is_primary
        if not wait_until(lambda: is_primary() and self.instance.is_primary(), START_SECONDS):
            log = execute(["journalctl", "-q", "-o", "cat", "-n", "8", "-u", self.instance.unit]).stdout
            raise AgentError(f"{self.instance.unit} did not start the restored data as a primary:\n{log.strip()}")
        return int(self.instance.query("select pg_walfile_name(pg_current_wal_lsn())")[:8], 16)

    def stay_stopped(self) -> None:
        self.must_restart = False

    def start_replica(self, system_id: str) -> None:
        with shielded():
            own = self.instance.system_id()
            if own and own != system_id:
                self.instance.data.rename(copies.in_slot(self.instance.data, own))
            if self.patroni:
                self.patroni.use_data(self.instance.data, self.instance.version)
            self.must_restart = False
            run(["systemctl", "start", self.instance.unit])

    def follow(self, timeline: int, stall: float) -> bool:
        """Waits until this replica streams. If pg_rewind cannot get it there, stops it and returns False."""
        if self.patroni is None or self.patroni.wait_until_streaming(timeline, stall, self.progress):
            return True
        self.stop_service()
        return False

    def clone(self, timeline: int, stall: float) -> None:
        """Empties this stopped replica, and waits until Patroni has cloned a running member."""
        if location := copies.unmovable_location(self.instance.data):
            raise AgentError(f"pg_rewind failed, and {location} is not cleared because it is a mount point")
        with shielded():
            copies.clear_live_files(self.instance.data)
            self.must_restart = False
            run(["systemctl", "start", self.instance.unit])
        if self.patroni and not self.patroni.wait_until_streaming(timeline, 4 * stall, self.progress):
            raise AgentError("the replica does not stream, even after it was cloned again")

    def discard_kept(self, slot: str) -> None:
        copies.discard_slot(self.instance.data, slot)

    def clean_up(self, is_connected: bool) -> str | None:
        """Removes an unfinished recovery and restarts a stopped service. Returns a warning, if any."""
        if self.export:
            self.export.close()
        if self.server:
            self.server.close()
        if self.patroni and self.must_restart and (self.is_overwritten or not (is_connected or self.server)):
            wait_until(self.patroni.has_other_leader, 30 if is_connected else LEADER_SECONDS, 1)
        if self.is_overwritten:
            if not (self.patroni and self.patroni.has_other_leader()):
                return f"{self.instance.data} is partly restored, so {self.instance.unit} stays stopped"
            copies.clear_live_files(self.instance.data)
        if self.must_restart:
            run(["systemctl", "start", "--no-block", self.instance.unit])
        return None

    def _server(self) -> RecoveryServer:
        if self.server is None:
            raise AgentError("no recovery is in progress")
        return self.server

    def _is_installed(self) -> bool:
        return (
            execute(["systemctl", "show", "--value", "-p", "LoadState", self.instance.unit]).stdout.strip() == "loaded"
        )

    def _highest_timeline(self) -> int:
        return max(self.instance.histories(), default=1)
