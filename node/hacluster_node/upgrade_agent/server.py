"""The PostgreSQL server of one data directory, and the unit in which a spare one runs."""

import dataclasses
import functools
import re
from pathlib import Path

from hacluster_node.host_agent.process import AgentError, as_postgres, execute, run
from hacluster_node.import_agent.database import Session
from hacluster_node.import_agent.servers import Cluster
from hacluster_node.pgbackrest.instance import SOCKETS, Instance
from hacluster_node.pgbackrest.server import stop_unit

from .state import WORK

UNIT = "hacluster-upgrade"
FOREVER = 48 * 3600
# A spare server must not archive, run jobs, wait for standbys, or compete for the live server's memory.
PASSIVE_SETTINGS = {
    "archive_mode": "off",
    "synchronous_standby_names": "",
    "cron.launch_active_jobs": "off",
    "pg_partman_bgw.dbname": "",
    "shared_buffers": "128MB",
    "huge_pages": "off",
    "logging_collector": "off",
}
REPLICATION_RULE = ["replication", "replicator"]
SETTING = re.compile(r"^(\w+) = ")


@dataclasses.dataclass
class Server(Cluster):
    data: Path

    def connect(self, database: str) -> Session:
        with as_postgres():
            return super().connect(database)

    @functools.cached_property
    def control(self) -> dict[str, str]:
        return Instance("", self.version, self.data, self.port, "", None).control_data(self.data)

    @property
    def system_id(self) -> str | None:
        return self.control.get("Database system identifier")

    @property
    def pid(self) -> int | None:
        """The process id of the running postmaster."""
        try:
            pid = int((self.data / "postmaster.pid").read_text().split()[0])
            return pid if Path(f"/proc/{pid}/cwd").resolve(strict=True) == self.data.resolve() else None
        except (OSError, IndexError, ValueError):
            return None

    def databases(self) -> list[str]:
        return self.admin.column("select datname from pg_database where datallowconn and datconnlimit <> -2 order by 1")

    def read(self, name: str) -> str:
        with as_postgres():
            return (self.data / name).read_text(errors="surrogateescape")

    def write(self, name: str, text: str) -> None:
        with as_postgres():
            (self.data / name).write_text(text, errors="surrogateescape")

    def copy_configuration(self, other: "Server") -> None:
        """Takes over the files that Patroni wrote for another version, without the settings that this one lacks."""
        described = run([self.program("postgres"), "--describe-config"], postgres=True)
        known = {line.split("\t")[0].lower() for line in described.splitlines()} - {"hba_file", "ident_file"}
        lines = other.read("postgresql.conf").splitlines(keepends=True)
        kept = (line for line in lines if not (setting := SETTING.match(line)) or setting[1].lower() in known)
        self.write("postgresql.conf", "".join(kept))
        for name in ("pg_hba.conf", "pg_ident.conf"):
            self.write(name, other.read(name))
        run([self.program("postgres"), "-C", "port", "-D", str(self.data)], postgres=True)

    def start_as_spare(self, settings: dict[str, str]) -> None:
        """Starts the server outside Patroni. Only the local superuser and standbys can connect to it."""
        stop_unit(UNIT)
        rules = [line for line in self.read("pg_hba.conf").splitlines() if line.split()[1:3] == REPLICATION_RULE]
        (hba := WORK / "pg_hba.conf").write_text("\n".join(["local all postgres peer", *rules, ""]))
        hba.chmod(0o644)
        own = {"port": str(self.port), "hba_file": str(hba), "unix_socket_directories": SOCKETS}
        # pg_cron before 1.6 cannot pause its jobs, so it gets a database that has none.
        own["cron.database_name"] = "template1"
        options = [
            f"--{name}={value}".replace("$", "$$") for name, value in (PASSIVE_SETTINGS | own | settings).items()
        ]
        properties = ["Type=notify", "KillMode=mixed", "KillSignal=SIGINT", "TimeoutSec=1h", "OOMScoreAdjust=500"]
        unit = ["systemd-run", "--quiet", "--collect", f"--unit={UNIT}", "--uid=postgres", "--working-directory=/"]
        unit += [f"--property={line}" for line in [*properties, "LimitNOFILE=65536"]]
        if execute([*unit, self.program("postgres"), "-D", str(self.data), *options], timeout=FOREVER).returncode:
            raise AgentError(f"the spare server of PostgreSQL {self.version} did not start:\n{spare_log()}")


def spare_log() -> str:
    execute(["journalctl", "--sync"])
    return execute(["journalctl", "-q", "-o", "cat", "-n", "8", f"_SYSTEMD_UNIT={UNIT}.service"]).stdout.strip()
