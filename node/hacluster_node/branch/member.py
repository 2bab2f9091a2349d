"""The running member on this node, which supplies the WAL and the settings for branches."""

from functools import cached_property
from pathlib import Path
from typing import Any

from hacluster_node.host_agent.process import AgentError, as_postgres, execute, wait_until
from hacluster_node.patroni.client import patroni_config
from hacluster_node.pgbackrest.instance import SESSION_OPTIONS, Instance
from hacluster_node.postgres.client import connect_as_superuser, query
from hacluster_node.postgres.wal_source import WalSource

CATCH_UP_SECONDS = 30
# The settings that an application can notice, except for those that depend on the member's resources or files.
SETTINGS = """select name, reset_val from pg_settings where source = 'configuration file'
    and (context = 'user' and name !~ '_mem$|tablespace|^synchronous' or name ~ '^ssl_(min_|cert_|key_)')"""


class Member:
    def __init__(self, instance: Instance) -> None:
        self.instance = instance

    @cached_property
    def config(self) -> dict[str, Any]:
        return patroni_config()

    @property
    def address(self) -> str:
        return str(self.config["postgresql"]["connect_address"].partition(":")[0])

    @cached_property
    def session(self) -> Any:
        return self.connect("postgres", SESSION_OPTIONS)

    def connect(self, database: str, options: str = "") -> Any:
        config = self.config
        with as_postgres():
            return connect_as_superuser(config, dbname=database, options=options, application_name="hacluster")

    def settings(self) -> dict[str, str]:
        return dict(query(self.session, SETTINGS))

    def wal(self, position: int = 0) -> WalSource:
        """Returns the WAL up to now, as soon as this member has replayed the primary's `position`."""
        if not wait_until(lambda: WalSource.read(self.session, self._fetch).end >= position, CATCH_UP_SECONDS, 0.02):
            raise AgentError("this member lags behind the primary", "choose another node with --on")
        return WalSource.read(self.session, self._fetch)

    def _fetch(self, name: str, target: Path) -> bool:
        """Reads the archive without the spool and the locks of the live server."""
        command = [*self.instance.pgbackrest(), f"--pg1-path={self.instance.data}", "--no-archive-async"]
        result = execute([*command, "--log-level-file=off", "archive-get", name, str(target)], postgres=True)
        if result.returncode > 1:
            raise AgentError(f"cannot read the WAL archive: {(result.stderr or result.stdout).strip()}")
        return result.returncode == 0
