"""The two ends of an import: the source database and the cluster's primary."""

import contextlib
import dataclasses
import functools
import os

import psycopg2
from psycopg2.extensions import make_dsn, parse_dsn

from hacluster_node.host_agent.process import AgentError

from .database import Session, SqlError

APPLICATION = "hacluster import"
# Values of the type money are transferred as text, so both servers must use one format.
MONEY_FORMAT = "-c lc_monetary=C"
# A lost network connection must become an error instead of an endless wait.
NETWORK_TIMEOUTS = {
    "connect_timeout": "10",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "keepalives_count": "4",
    "tcp_user_timeout": "30000",
}
# CREATE SUBSCRIPTION contains the source's password, so statements stay out of logs and statistics.
CLUSTER_SETTINGS = """
set log_statement = none; set log_min_duration_statement = -1; set log_min_duration_sample = -1;
set log_transaction_sample_rate = 0; set log_min_error_statement = panic; set track_activities = off;
set pg_stat_statements.track = none; set pgaudit.log = none
"""


@dataclasses.dataclass
class Cluster:
    port: int
    version: int

    def program(self, name: str) -> str:
        return f"/usr/lib/postgresql/{self.version}/bin/{name}"

    def conninfo(self, database: str) -> str:
        # An imported database can have a default role without privileges.
        # pg_restore commits each object. It need not wait for the disk, because the agent's next commit does.
        # The replica role keeps imported triggers from firing, also for pg_restore's refresh of a materialized view.
        options = f"{MONEY_FORMAT} -c role=none -c synchronous_commit=off -c session_replication_role=replica"
        options += " -c event_triggers=off" * (self.version >= 17)
        return make_dsn(
            host="/var/run/postgresql", port=self.port, dbname=database, options=options, application_name=APPLICATION
        )

    def connect(self, database: str) -> Session:
        session = Session("cluster", self.conninfo(database))
        session.query(CLUSTER_SETTINGS)
        return session

    def connect_with_defaults(self) -> Session:
        """Returns a session in which RESET gives the server's own settings."""
        return Session("cluster", make_dsn(self.conninfo("postgres"), options=""))

    @functools.cached_property
    def admin(self) -> Session:
        """The session for statements that concern the whole server."""
        return self.connect("postgres")


class Source:
    def __init__(self, conninfo: str) -> None:
        self.conninfo = conninfo
        self.parameters: dict[str, str] = parse_dsn(conninfo)
        self.database = self.parameters["dbname"]
        self.description = f"{self.parameters['host']}:{self.parameters.get('port', 5432)}/{self.database}"

    @classmethod
    def from_url(cls, url: str, password: str | None) -> "Source":
        example = "write it as postgresql://USER@HOST:PORT/DATABASE"
        try:
            given = parse_dsn(url)
        except psycopg2.Error as error:
            raise AgentError(f"cannot parse the source URL: {str(error).strip()}", example) from None
        for key, part in (("user", "user"), ("host", "host"), ("dbname", "database")):
            if not given.get(key):
                raise AgentError(f"the source URL has no {part}", example)
        options = f"{given.get('options', '')} {MONEY_FORMAT}".strip()
        fixed = {"options": options, "password": password, "application_name": APPLICATION}
        return cls(make_dsn("", **(NETWORK_TIMEOUTS | given | fixed)))

    def connect(self, *, is_replication: bool = False) -> Session:
        return Session("source", self.conninfo, is_replication=is_replication)

    def connect_with_defaults(self) -> Session:
        """Returns a session in which RESET gives the server's own settings."""
        options = self.parameters["options"].removesuffix(MONEY_FORMAT)
        return Session("source", make_dsn(self.conninfo, options=options))

    def connect_to(self, database: str) -> Session:
        return Session("source", make_dsn(self.conninfo, dbname=database))

    def find_maintenance_database(self, session: Session) -> str | None:
        """Returns another database that the user can open. PostgreSQL closes a database only from outside."""
        for name in session.column(
            """select datname from pg_database where datallowconn and datname <> current_database()
            and has_database_privilege(oid, 'connect') order by datname <> 'postgres', not datistemplate, oid"""
        ):
            with contextlib.suppress(SqlError), self.connect_to(name):
                return str(name)
        return None

    @functools.cached_property
    def command_line_conninfo(self) -> str:
        """A connection string for child processes, with the password in a file that exists only in memory."""
        parameters = dict(self.parameters)
        if password := parameters.pop("password", None):
            descriptor = os.memfd_create("passfile")
            os.fchmod(descriptor, 0o600)
            escaped = password.replace("\\", "\\\\").replace(":", "\\:")
            os.write(descriptor, f"*:*:*:*:{escaped}\n".encode())
            parameters["passfile"] = f"/proc/{os.getpid()}/fd/{descriptor}"
        return make_dsn("", **parameters)
