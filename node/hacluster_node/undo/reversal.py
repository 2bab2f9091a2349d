"""Plans and applies the reversal of a transaction on the primary."""

import io
from collections.abc import Iterator
from typing import IO, Any

import psycopg2

from hacluster_node.host_agent.process import AgentError, Json, Progress, raise_if_cancelled, sleep
from hacluster_node.postgres.client import query

from . import statements
from .schema import ForeignKey, Table

SAMPLE_ROWS = 3
VALUE_CHARACTERS = 40
LOCK_ATTEMPTS = 20
LOCK_ERRORS = ("55P03", "40P01")
COUNTS = """select count(*) filter (where conflict is null and not has_after),
    count(*) filter (where conflict is null and has_before and has_after),
    count(*) filter (where conflict is null and not has_before), count(conflict)"""
# The columns of a row as JSON texts, in the table's order.
VALUES = f"""array(select array[key, left(value::text, {VALUE_CHARACTERS})
    || case when length(value::text) > {VALUE_CHARACTERS} then '...' else '' end, md5(value::text)]
    from json_each(to_json({{}})))"""


class Reversal:
    def __init__(self, session: Any, changes: Json, rows: IO[bytes]) -> None:
        """Loads the changed rows into temporary tables. `changes` and `rows` are the results of a ChangeReader."""
        self.session, self.changes, self.rows, self.xid = session, changes, rows, changes["xid"]
        self._execute(statements.SESSION)
        self.tables = [self._unchanged_table(table) for table in changes["tables"]]
        for table, pieces in self._rows_by_table():
            self._execute(statements.before_copy(table))
            for piece in pieces:
                raise_if_cancelled()
                session.cursor().copy_expert(statements.copy_statement(table), io.BytesIO(piece))
            self._execute(statements.after_copy(table))
        replaced = {table.oid for table in self.tables if self._execute(statements.needs_replacement(table))[0][0]}
        keys = ForeignKey.read_all(session, [table.oid for table in self.tables])
        self.statements = statements.Statements(self.xid, self.tables, keys, replaced)
        self._execute(self.statements.indexes() + "select")

    def close(self) -> None:
        self.session.close()

    def _execute(self, text: str) -> list[Any]:
        """Unlike `query`, leaves percent signs alone."""
        cursor = self.session.cursor()
        cursor.execute(text)
        return list(cursor.fetchall()) if cursor.description else []

    def _unchanged_table(self, then: Json) -> Table:
        table = Table.read(self.session, then["oid"])
        if table is None:
            cause = f"{then['name']} has been dropped since"
        elif table.columns != then["columns"]:
            cause = f"the columns of {table.name} have changed since"
        elif table.active_trigger:
            cause = f"{table.active_trigger} on {table.name} is enabled for replicas, and would fire again"
        else:
            return table
        raise AgentError(f"cannot undo transaction {self.xid}: {cause}", self.changes["hint"])

    def _rows_by_table(self) -> Iterator[tuple[Table, Iterator[bytes]]]:
        def pieces(end: int) -> Iterator[bytes]:
            while (left := end - self.rows.tell()) > 0:
                piece = self.rows.read(min(left, 8 << 20))
                yield piece if piece.endswith(b"\n") else piece + self.rows.readline()

        self.rows.seek(0)
        for table, then in zip(self.tables, self.changes["tables"], strict=True):
            yield table, pieces(self.rows.tell() + then["bytes"])

    def plan(self) -> list[Json]:
        """Finds the conflicts without locking a row, and returns the counts and some rows of each table."""
        self._execute(self.statements.find_conflicts(with_locks=False))
        return self._summary()

    def _summary(self) -> list[Json]:
        summary = []
        for table in self.tables:
            ((inserts, updates, deletes, conflicts),) = self._execute(f"{COUNTS} from {table.work}")
            counts = {"inserts": inserts, "updates": updates, "deletes": deletes, "conflicts": conflicts}
            samples = self._describe(table, f"conflict is null limit {SAMPLE_ROWS}")
            if any(counts.values()):
                summary.append(
                    {"table": table.name.removeprefix("public."), "oid": table.oid, "samples": samples} | counts
                )
        return summary

    def conflicts(self, oid: int, offset: int, limit: int) -> list[str]:
        table = next(table for table in self.tables if table.oid == oid)
        return self._describe(table, f"conflict is not null order by ctid offset {offset:d} limit {limit:d}")

    def _describe(self, table: Table, selection: str) -> list[str]:
        """Returns one line for each row, with its key and the values that the undo sets."""
        key = [name.strip('"').replace('""', '"') for name, _ in table.key.parts] if table.key else []
        rows = f"(select * from {table.work} where {selection}) w"
        lines = []
        for before, after, conflict in self._execute(
            f"select {VALUES.format('before')}, {VALUES.format('after')}, conflict from {rows}"
        ):
            sign = "~" if before and after else "+" if before else "-"
            shown = [f"{name}={value}" for name, value, _ in before or after if name in key]
            if before and after:
                shown += [
                    f"{old[0]}: {new[1]} -> {old[1]}" for old, new in zip(before, after, strict=True) if old != new
                ]
            elif not (conflict and key):
                shown += [f"{name}={value}" for name, value, _ in before or after if name not in key]
            lines.append(
                f"{sign} {', '.join(shown[:6] + ['...'] * (len(shown) > 6))}" + (f" ({conflict})" if conflict else "")
            )
        return lines

    def apply(self, skips_conflicts: bool, progress: Progress) -> Json:
        """Commits the reversal, and returns its transaction ID and what it has changed."""
        text = self.statements.transaction(self.changes["sequences"], skips_conflicts)
        for attempt in range(1, LOCK_ATTEMPTS + 1):
            try:
                self._execute(f"begin;\n{text}")
                ((xid,),) = query(self.session, "select txid_current() %% (1::bigint << 32)")
                raise_if_cancelled()
                break
            except (psycopg2.Error, AgentError) as error:
                self._execute("rollback")
                code = getattr(error, "pgcode", None)
                if code == statements.HAS_CONFLICTS:
                    hint = "to leave those rows as they are and undo the rest, pass --skip-conflicts"
                    raise AgentError(
                        f"rows have changed since transaction {self.xid}, so nothing was changed", hint
                    ) from None
                if code not in LOCK_ERRORS or attempt == LOCK_ATTEMPTS:
                    cause = str(error).partition("\nCONTEXT")[0].strip()
                    raise AgentError(f"nothing was changed: {cause}", self.changes["hint"]) from None
                progress(f"waiting for rows that other transactions have locked, attempt {attempt}")
                sleep(0.5)
        self._execute("commit")
        return {"xid": xid, "tables": self._summary()}

    def script(self, skips_conflicts: bool) -> Iterator[bytes]:
        """Yields a script for psql that does the same as `apply`."""
        yield f"-- Reverses transaction {self.xid}. Run as a superuser.\n\\set ON_ERROR_STOP on\n".encode()
        yield statements.SESSION.encode()
        for table, pieces in self._rows_by_table():
            yield (statements.before_copy(table) + statements.copy_statement(table)).encode()
            yield from pieces
            yield f"\\.\n{statements.after_copy(table)}".encode()
        text = self.statements.transaction(self.changes["sequences"], skips_conflicts)
        yield f"{self.statements.indexes()}begin;\n{text}commit;\n".encode()
