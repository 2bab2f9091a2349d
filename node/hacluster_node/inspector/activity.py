"""The probe of `insights`: the statements and findings of one server. Only the primary checks the schema."""

import json
import sys
import time

from hacluster_node.recorder import statements as recorder_statements
from hacluster_node.recorder.sql import Server, without_strings
from hacluster_node.recorder.store import Json

from . import checks
from .response import respond, source
from .states import recorded_states

# A crash or a new data directory resets all statistics, including those of the archiver.
STATISTICS_START = """
select extract(epoch from greatest(stats_reset, (select max(stats_reset) from pg_stat_database))) started
from pg_stat_archiver
"""


def inspect(server: Server, since: float) -> Json:
    is_primary, findings, statements = server.is_primary(), [], None
    schema = {"unused_index": checks.UNUSED_INDEXES} | (checks.SCHEMA if is_primary else {})
    queries = [(kind, text, "postgres") for kind, text in checks.SESSIONS.items()]
    queries += [(kind, checks.RELATIONS + text, name) for name in server.databases() for kind, text in schema.items()]
    for kind, text, database in queries:
        with source(f"the check {kind} in {database}"):
            for row in server.query(text, database):
                texts = {key: without_strings(row[key]) for key in ("query", "blocking_query") if row.get(key)}
                findings.append(row | texts | {"kind": kind, "database": row.get("database") or database})
    with source("pg_stat_statements"):
        statements = recorder_statements.during(server, since)
    started = server.query(STATISTICS_START)[0]
    return {"is_primary": is_primary, "findings": findings, "statements": statements} | started


def main(fields: Json) -> None:
    since, component, server = time.time() - fields["seconds"], fields["component"], None
    with source(component):
        server = inspect(Server(component, fields["ports"][component]), since)
    respond({"server": server, "states": recorded_states(since) if component == "postgres" else []})


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
