"""Prints the time that PostgreSQL spends on queries, without their text."""

import json
import os

from hacluster_node.common import Json

from .metrics import check, emit, output_of

OPTIONS = "PGOPTIONS=-c statement_timeout=5s -c search_path=pg_catalog -c pg_stat_statements.track=none"
DATABASES = """select datname, active_time / 1000 seconds, (select extnamespace::regnamespace from pg_extension
where extname = 'pg_stat_statements') "schema" from pg_stat_database where datname !~ '^template[01]$'"""
STATEMENTS = """select datname, queryid::text, sum(total_exec_time) / 1000 seconds, sum(calls) calls
from {}.pg_stat_statements(false) join pg_database d on d.oid = dbid where toplevel
group by 1, 2 order by 3 desc limit 20"""


def query(statement: str) -> list[Json]:
    psql = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "env", OPTIONS, os.environ["PSQL"]]
    output = output_of(*psql, "-XAtqwc", f"select json_agg(result) from ({statement}) result")
    return list(json.loads(output.strip() or "[]"))


def main() -> None:
    with check("query times"):
        databases = query(DATABASES)
        for row in databases:
            emit("hacluster_database_active_seconds_total", row["seconds"], datname=row["datname"])
        schema = databases[0]["schema"] if databases else None
        statements = query(STATEMENTS.format(schema)) if schema else []
        for metric, column in (("hacluster_query_seconds_total", "seconds"), ("hacluster_query_calls_total", "calls")):
            for row in statements:
                emit(metric, row[column], datname=row["datname"], queryid=row["queryid"])


if __name__ == "__main__":
    main()
