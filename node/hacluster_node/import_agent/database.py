"""SQL sessions whose statements are cancelled when the agent is interrupted."""

import concurrent.futures
import contextlib
import time
from collections.abc import Iterator
from typing import Any

import psycopg2

from hacluster_node.host_agent.process import AgentError, raise_if_cancelled

Rows = list[tuple[Any, ...]]

# These settings give a value the same text on every server, and lift the timeouts of the role and the database.
SESSION_SETTINGS = """
select pg_catalog.set_config(name, value, false) from (values
    ('search_path', 'pg_catalog'), ('TimeZone', 'UTC'), ('DateStyle', 'ISO, MDY'), ('IntervalStyle', 'postgres'),
    ('extra_float_digits', '3'), ('bytea_output', 'hex'), ('row_security', 'off'), ('jit', 'off'),
    ('default_transaction_read_only', 'off'), ('default_transaction_isolation', 'read committed'),
    ('synchronous_commit', 'local'), ('lock_timeout', '30s'), ('statement_timeout', '0'),
    ('transaction_timeout', '0'), ('idle_session_timeout', '0'), ('idle_in_transaction_session_timeout', '0'),
    ('tcp_keepalives_idle', '30'), ('tcp_keepalives_interval', '10'), ('tcp_keepalives_count', '3')
) wanted (name, value) join pg_catalog.pg_settings using (name)
"""

_threads = concurrent.futures.ThreadPoolExecutor()


class SqlError(AgentError):
    def __init__(self, server: str, error: psycopg2.Error) -> None:
        # The full text of an error quotes the statement, which can contain a password.
        super().__init__(f"{server}: {error.diag.message_primary or ' '.join(str(error).split())}")
        self.code = error.pgcode


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    return "E'" + text.replace("\\", "\\\\").replace("'", "''") + "'"


class Session:
    """A connection in autocommit mode. `title` names the server in error messages."""

    def __init__(self, title: str, conninfo: str, *, is_replication: bool = False) -> None:
        self.title = title
        replication = "database" if is_replication else None
        try:
            self.connection = psycopg2.connect(conninfo, replication=replication, client_encoding="UTF8")
        except psycopg2.Error as error:
            raise SqlError(f"cannot connect to the {title}", error) from None
        self.connection.autocommit = True
        self.version: int = self.connection.server_version // 10000
        self.query(SESSION_SETTINGS)

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, *_: object) -> None:
        self.connection.close()

    def _execute(self, statement: str, values: tuple[object, ...] = ()) -> Rows:
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(statement, values or None)
                return cursor.fetchall() if cursor.description else []
        except psycopg2.Error as error:
            raise SqlError(self.title, error) from None

    @contextlib.contextmanager
    def in_background(self, statement: str, *values: object) -> Iterator[Rows]:
        """Runs a statement during the block. The yielded list holds the result after the block."""
        raise_if_cancelled()
        future = _threads.submit(self._execute, statement, values)
        rows: Rows = []
        try:
            yield rows
            while not concurrent.futures.wait([future], 0.2).done:
                raise_if_cancelled()
            rows.extend(future.result())
        finally:
            while not future.done():
                with contextlib.suppress(psycopg2.Error):
                    self.connection.cancel()
                time.sleep(0.1)

    def query(self, statement: str, *values: object) -> Rows:
        with self.in_background(statement, *values) as rows:
            pass
        return rows

    def column(self, statement: str, *values: object) -> list[Any]:
        return [row[0] for row in self.query(statement, *values)]

    def value(self, statement: str, *values: object) -> Any:
        """Returns the first column of the first row, or None if there is no row."""
        return next(iter(self.column(statement, *values)), None)

    @contextlib.contextmanager
    def read_transaction(self, snapshot: str | None = None) -> Iterator[None]:
        """Gives a block one view of the data: an exported snapshot, or the state at the block's first query."""
        try:
            self.query("begin isolation level repeatable read, read only")
            if snapshot:
                self.query("set transaction snapshot %s", snapshot)
            yield
        finally:
            with contextlib.suppress(SqlError):
                self._execute("rollback")
