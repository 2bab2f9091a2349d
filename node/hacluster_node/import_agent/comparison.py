"""Compares the row counts and checksums of the source and the staging database."""

from hacluster_node.host_agent.process import AgentError, Json

from .catalog import Relation, abbreviate
from .database import Session


class Comparison:
    """Accumulates results. The caller ensures that both sessions see the data of the same moment."""

    def __init__(self, source: Session, target: Session) -> None:
        self.source, self.target = source, target
        self.is_converted = source.value("show server_encoding") != target.value("show server_encoding")
        self.tables: list[Json] = []
        self.differences: list[str] = []

    def compare_table(self, table: Relation) -> None:
        self._compare(table.name, f"only {table.name}", ", ".join(table.columns))

    def compare_large_objects(self) -> None:
        # A value cannot exceed 1 GB, so only the beginning of a huge object is compared.
        self._compare("large objects", "pg_largeobject_metadata", f"oid, md5(lo_get(oid, 0, {256 << 20}))")

    def _compare(self, name: str, relation: str, columns: str) -> None:
        text = f"convert_to(row({columns})::text, 'UTF8')" if self.is_converted else f"row({columns})::text"
        # A sum of row hashes does not depend on the order of the rows, and needs no sort.
        query = f"select count(*), coalesce(sum(('x' || left(md5({text}), 16))::bit(64)::bigint), 0) from {relation}"
        with self.source.in_background(query) as expected:
            rows, checksum = self.target.query(query)[0]
        if rows != expected[0][0]:
            self.differences.append(f"{name} ({rows} rows instead of {expected[0][0]})")
        elif checksum != expected[0][1]:
            self.differences.append(f"{name} (different checksum)")
        self.tables.append({"name": name, "rows": rows, "checksum": f"{int(checksum) % 2**64:016x}"})

    def require_equal(self, *hints: str) -> list[Json]:
        if self.differences:
            raise AgentError(f"the copy differs from the source: {abbreviate(self.differences)}", *hints)
        return self.tables
