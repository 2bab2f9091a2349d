"""Read-only queries with time limits on a local PostgreSQL server."""

import re
from dataclasses import dataclass

from hacluster_node.postgres.client import select_rows

from .store import Json

# The search path keeps a database's owner from running code as the superuser.
OPTIONS = (
    "-c default_transaction_read_only=on -c statement_timeout=10s -c lock_timeout=500ms -c search_path=pg_catalog "
    "-c role=none -c jit=off -c log_statement=none -c pg_stat_statements.track=none"
)
# Matches quoted identifiers, comments and string constants. The end of a long query may be cut off.
QUOTED = re.compile(
    r""""[^"]*"|--[^\n]*|/\*.*?(?:\*/|$)|\b[eE]'(?:[^'\\]|\\.|'')*'?|'(?:[^']|'')*'?"""
    r"|(\$(?:[^\W\d]\w*)?\$).*?(?:\1|$)",
    re.DOTALL,
)


def without_strings(query: str) -> str:
    """Shortens a query, and hides its comments and string constants, which can be passwords."""
    replacements = {"-": " ", "/": " "}
    hidden = QUOTED.sub(lambda one: one[0] if one[0][0] == '"' else replacements.get(one[0][0], "'...'"), query)
    return " ".join(hidden.split())[:400]


@dataclass
class Server:
    component: str
    port: int

    def query(self, statement: str, database: str = "postgres") -> list[Json]:
        return select_rows(self.port, statement, database, OPTIONS)

    def databases(self) -> list[str]:
        rows = self.query("select datname from pg_database where datallowconn and not datistemplate order by 1")
        return [row["datname"] for row in rows]

    def is_primary(self) -> bool:
        return not self.query("select pg_is_in_recovery()")[0]["pg_is_in_recovery"]


def servers(ports: dict[str, int]) -> list[Server]:
    return [Server(*entry) for entry in ports.items()]
