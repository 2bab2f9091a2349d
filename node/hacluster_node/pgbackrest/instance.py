"""A PostgreSQL instance on this host: its data directory and its running server."""

import contextlib
import time
from dataclasses import dataclass
from pathlib import Path

from hacluster_node.host_agent.process import AgentError, Json, execute, run, sleep
from hacluster_node.postgres.client import psql_command

SOCKETS = "/var/run/postgresql"
# Exists while an online upgrade keeps a copy of the data for another major version.
UPGRADE_STATE = Path("/var/lib/hacluster/upgrade/state.json")
# Settings of a role or database must not block the agent's own statements.
SESSION_OPTIONS = "-c synchronous_commit=local -c default_transaction_read_only=off -c statement_timeout=0"
SESSION_OPTIONS += " -c pg_stat_statements.track=none"
ARCHIVE_STALL_SECONDS = 20


@dataclass(frozen=True)
class Instance:
    stanza: str
    version: int
    data: Path
    port: int
    unit: str
    # Set if the configuration is outside the data directory.
    config_file: str | None
    # Set to read the repository as it was at an earlier time.
    repository_time: str | None = None

    @classmethod
    def parse(cls, fields: Json) -> "Instance":
        return cls(**{**fields, "data": Path(fields["data"]).resolve()})

    def program(self, name: str) -> str:
        return f"/usr/lib/postgresql/{self.version}/bin/{name}"

    def pgbackrest(self) -> list[str]:
        as_of = ["--repo=1", f"--repo-target-time={self.repository_time}"] if self.repository_time else []
        return ["pgbackrest", f"--stanza={self.stanza}", *as_of]

    def control_data(self, directory: Path) -> dict[str, str]:
        """Returns the fields of pg_controldata, or nothing if the directory holds no cluster."""
        output = execute([self.program("pg_controldata"), str(directory)], postgres=True).stdout
        fields = (line.partition(":") for line in output.splitlines())
        return {name: value.strip() for name, _, value in fields}

    def system_id(self) -> str | None:
        return self.control_data(self.data).get("Database system identifier")

    def query(self, sql: str, sockets: str = SOCKETS, timeout: float = 30, database: str = "postgres") -> str:
        psql = [*psql_command(self.program("psql"), self.port), "-v", "VERBOSITY=terse", "-h", sockets]
        # Unlike --dbname, PGDATABASE is never parsed as a connection string.
        options = {"PGOPTIONS": SESSION_OPTIONS, "PGCONNECT_TIMEOUT": "10", "PGDATABASE": database}
        return run(psql, postgres=True, stdin=sql, env=options, timeout=timeout).strip()

    def is_primary(self) -> bool:
        with contextlib.suppress(AgentError):
            return self.query("select pg_is_in_recovery()") == "f"
        return False

    def histories(self) -> dict[int, str]:
        """Returns the timeline history files in pg_wal, by timeline."""
        files = (self.data / "pg_wal").glob("????????.history")
        return {int(file.stem, 16): file.read_text(errors="replace") for file in files if not file.is_symlink()}

    def unarchived_segments(self) -> list[str]:
        return sorted(file.stem for file in (self.data / "pg_wal/archive_status").glob("?" * 24 + ".ready"))

    def archive_current_wal(self) -> bool:
        """Archives everything committed so far, and returns whether that succeeded.

        The empty transaction gives recovery a commit to stop at, even if the database is idle.
        """
        if self.query("show archive_mode") == "off":
            return False
        failures = self._archive_failures()
        segment = self.query("select txid_current(); select pg_walfile_name(pg_switch_wal())").split()[-1]
        oldest, since = "", time.monotonic()
        while segment in (waiting := self.unarchived_segments()):
            if waiting[0] != oldest:
                oldest, since = waiting[0], time.monotonic()
            stalled = time.monotonic() - since
            if stalled > ARCHIVE_STALL_SECONDS or (stalled > 2 and self._archive_failures() >= failures + 3):
                return False
            sleep(0.05)
        return True

    def _archive_failures(self) -> int:
        return int(self.query("select failed_count from pg_stat_archiver"))
