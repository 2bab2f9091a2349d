"""The clients of PostgreSQL: psycopg2 for resident programs, and psql for the others."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hacluster_node.common import Failure, Json, execute

if TYPE_CHECKING:
    from psycopg2.extensions import connection


def connect_as_superuser(config: Json, host: str = "/var/run/postgresql", **options: Any) -> connection:
    """Opens a connection in autocommit mode to a member, by default to this one."""
    import psycopg2

    login: Json = {"dbname": "postgres"} | config["postgresql"]["authentication"]["superuser"]
    login.update(user=login.pop("username"), host=host, port=config["postgresql"]["connect_address"].split(":")[1])
    timeouts: Json = {"connect_timeout": 3, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}
    opened: connection = psycopg2.connect(**login | timeouts | options)
    opened.autocommit = True
    return opened


def query(server: connection, statement: str, **parameters: Any) -> list[Any]:
    cursor = server.cursor()
    cursor.execute(statement, parameters)
    return cursor.fetchall() if cursor.description else []


def run_as_postgres(server: connection, command: str) -> None:
    """Runs a shell command on the server's node. Raises psycopg2.Error if it fails."""
    query(server, "copy (select where false) to program %(command)s", command=command)


def psql_command(psql: str | Path, port: int | str) -> list[str]:
    """Returns a command that prints bare values, never prompts, and stops at the first error."""
    return [str(psql), "-XqAtw", "-v", "ON_ERROR_STOP=1", "-p", str(port)]


def postgres_account() -> Json:
    """Returns the options with which root starts a process as the user postgres."""
    import pwd

    user = pwd.getpwnam("postgres")
    account = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": os.getgrouplist("postgres", user.pw_gid)}
    return {"cwd": "/"} | (account if os.geteuid() == 0 else {})


def run_sql(port: int | str, sql: str, database: str = "postgres", options: str = "", timeout: float = 15) -> str:
    """Runs statements as the superuser on a local server. Raises Failure if they fail or time out."""
    # Debian's wrapper for psql takes longer to start than most statements run.
    psql = max(Path("/usr/lib/postgresql").glob("[1-9][0-9]/bin/psql"), default="psql")
    # Unlike --dbname, PGDATABASE is never parsed as a connection string.
    env = {
        "PGDATABASE": database,
        "PGOPTIONS": options,
        "PGAPPNAME": "hacluster",
        "PGCLIENTENCODING": "UTF8",
        "PGCONNECT_TIMEOUT": "10",
    }
    try:
        result = execute(
            *psql_command(psql, port), input=sql, env=env, timeout=timeout, encoding="utf-8", **postgres_account()
        )
    except subprocess.TimeoutExpired:
        raise Failure(f"PostgreSQL on port {port} did not respond within {timeout} s") from None
    except (OSError, KeyError) as error:
        raise Failure(f"cannot run psql: {error}") from None
    if result.returncode:
        raise Failure(result.stderr.partition("\n")[0])
    return result.stdout.strip()


def select_rows(port: int | str, statement: str, database: str = "postgres", options: str = "") -> list[Json]:
    return list(
        json.loads(
            run_sql(port, f"select coalesce(json_agg(result), '[]') from ({statement}) result", database, options)
        )
    )
