"""Reads the rows that a transaction has removed and added, from a standby that replays it.

Only the commit record lies between the two readings, so their difference is exactly that transaction. A table that the
transaction has locked exclusively cannot be read that late. It is read just before the lock, after which no other
transaction has changed it.
"""

import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO, Any

from hacluster_node.host_agent.process import AgentError, Json
from hacluster_node.postgres.client import query

from .transactions import Record, Transaction

# With these settings, every value's text is read back as the same value.
EXACT_TEXT = """set search_path = ''; set datestyle = 'ISO, YMD'; set intervalstyle = postgres; set timezone = 'UTC';
set extra_float_digits = 3; set bytea_output = hex; set lc_monetary = 'C'; set xmloption = content;
set array_nulls = on; set standard_conforming_strings = on; set client_encoding = 'UTF8';
"""
# Settings of a role or database must not restrict the undo.
UNRESTRICTED = """set role none; set statement_timeout = 0; set idle_in_transaction_session_timeout = 0;
set idle_session_timeout = 0; set jit = off;
"""
FIRST_USER_OID = 16384
STATISTICS = ("pg_catalog.pg_statistic", "pg_catalog.pg_statistic_ext_data")
# TRUNCATE changes only these columns of the catalogs.
STORAGE = "{relfilenode,relpages,reltuples,relallvisible,relallfrozen,relfrozenxid,relminmxid,indcheckxmin}"
COLUMNS = """array(select array[attname::text, pg_catalog.format_type(atttypid, atttypmod)] from pg_catalog.pg_attribute
    where attrelid = c.oid and attnum > 0 and not attisdropped order by attnum)"""
RELATIONS = f"""
select c.oid, format('%%I.%%I', nspname, relname), relkind, relpersistence, pg_relation_filenode(c.oid), {COLUMNS}
from pg_class c join pg_namespace n on n.oid = relnamespace
where c.oid = any(%(oids)s::oid[] || array(select pg_filenode_relation(split_part(file, '/', 1)::oid,
    split_part(file, '/', 3)::oid)::oid from unnest(%(files)s::text[]) file))
"""


@dataclass
class Relation:
    oid: int
    name: str
    kind: str
    persistence: str
    file: int
    columns: list[list[str]]

    @property
    def is_catalog(self) -> bool:
        return self.oid < FIRST_USER_OID


def database_of(transaction: Transaction) -> int:
    """Returns the OID of the database, or 0 if the transaction has changed only roles or other shared objects."""
    databases = [int(file.split("/")[1]) for _, file in transaction.rows] + [one for one, _ in transaction.locks]
    return max(databases, default=0)


def branch_hint(transaction: Transaction) -> str:
    time = datetime.fromtimestamp(transaction.time, UTC) - timedelta(microseconds=1)
    return f"to copy tables from just before it, run `hacluster branch create before --at {time:%FT%T.%fZ}`"


def page_ranges(pages: set[int]) -> Iterator[tuple[str, str]]:
    first = 0
    for page in sorted(pages):
        first = first if page - 1 in pages else page
        if page + 1 not in pages:
            yield f"({first},0)", f"({page + 1},0)"


class ChangeReader:
    def __init__(self, transaction: Transaction, connect: Callable[[], Any], scratch: Path) -> None:
        self.transaction, self.connect, self.scratch = transaction, connect, scratch
        self.pages = {int(file.split("/")[2]): pages for file, pages in transaction.pages.items()}
        self.files = ExitStack()
        self.before: dict[int, tuple[Relation, IO[bytes]]] = {}
        # The last value of each sequence that TRUNCATE has restarted.
        self.sequences: dict[int, int] = {}

    def read(self, replay: Callable[[Record, int], None], output: IO[bytes]) -> Json:
        """Writes the changed rows as input for COPY, and returns their description.

        `replay(record, length)` advances the standby to the start of the record, or past it if a length is given.
        """
        transaction = self.transaction
        with self.files:
            pending = sorted((record, oid) for (_, oid), record in transaction.locks.items())
            while pending:
                replay(pending[0][0], 0)
                pending = self._read_before_lock(pending)
            replay(transaction.commit, 0)
            with closing(self._session()) as session:
                for relation in self._relations(session, [], list(transaction.pages)):
                    if relation.oid not in self.before:
                        self._read_before(session, relation, "t.xmax::text <> '0'")
            replay(transaction.commit, transaction.commit_bytes)
            with closing(self._session()) as session:
                tables = [self._compare(session, *state, output) for state in self.before.values()]
        if not any(tables):
            raise AgentError(f"transaction {transaction.xid} has changed no rows of a table")
        found = {"tables": list(filter(None, tables)), "sequences": list(self.sequences.items())}
        return found | {"xid": transaction.xid, "time": transaction.time, "hint": branch_hint(transaction)}

    def refusal(self, cause: str) -> AgentError:
        return AgentError(f"cannot undo transaction {self.transaction.xid}: {cause}", branch_hint(self.transaction))

    def _session(self) -> Any:
        session = self.connect()
        planner = "set enable_seqscan = off; set constraint_exclusion = off; set lock_timeout = '5s'"
        query(session, EXACT_TEXT + UNRESTRICTED + planner)
        return session

    def _relations(self, session: Any, oids: list[int], files: list[str]) -> list[Relation]:
        return [Relation(*row) for row in query(session, RELATIONS, oids=oids, files=files)]

    def _read_before_lock(self, pending: list[tuple[Record, int]]) -> list[tuple[Record, int]]:
        """Reads the relation of the first lock, and returns the later locks that may be those of tables."""
        with closing(self._session()) as session:
            known = {one.oid: one for one in self._relations(session, [oid for _, oid in pending], [])}
            if relation := known.get(pending[0][1]):
                if relation.kind == "S" and relation.file in self.transaction.deleted_files:
                    ((value,),) = query(session, "select pg_sequence_last_value(%(oid)s::oid)", oid=relation.oid)
                    self.sequences |= {} if value is None else {relation.oid: value}
                elif relation.file in self.transaction.deleted_files and relation.kind in "rm":
                    self._refuse_rewrite(session, relation)
                    self._read_before(session, relation, "true")
                elif relation.file in self.pages:
                    self._read_before(session, relation, "true")
        return [(record, oid) for record, oid in pending[1:] if oid not in known or known[oid].kind in "rmS"]

    def _refuse_rewrite(self, session: Any, relation: Relation) -> None:
        """Refuses anything but TRUNCATE before the whole table is read."""
        changed = {one.name for one in self._relations(session, [], list(self.transaction.pages))}
        if "pg_catalog.pg_attribute" in changed:
            raise self.refusal(f"it has dropped or rewritten {relation.name}")
        if relation.persistence != "p":
            raise self.refusal(f"{relation.name} is unlogged, so the WAL does not have its rows")

    def _read_before(self, session: Any, relation: Relation, condition: str) -> None:
        if relation.kind == "m":
            raise self.refusal(f"it has refreshed the materialized view {relation.name}")
        if relation.kind == "r" and relation.name not in STATISTICS:
            self.before[relation.oid] = relation, self._select(session, relation, self._text_of(relation), condition)

    def _text_of(self, relation: Relation) -> str:
        if not relation.is_catalog:
            return "format('%%s', t.*)"
        # The first temporary table of a session creates its schema.
        is_temporary = "to_jsonb(t.*)->>'nspname' ~ '^pg_(toast_)?temp_'"
        return f"case when {is_temporary} then null else to_jsonb(t.*) - '{STORAGE}'::text[] end"

    def _select(self, session: Any, relation: Relation, text: str, condition: str) -> IO[bytes]:
        """Returns a file with the location, the writer and the text of each row on the changed pages."""
        rows = f"select t.ctid, t.xmin, {text} from only {relation.name.replace('%', '%%')} t where {condition}"
        if relation.file not in self.transaction.deleted_files:
            ranges = "unnest(%(starts)s::tid[], %(ends)s::tid[]) pages (first, after)"
            is_in_range = "t.ctid >= pages.first and t.ctid < pages.after"
            rows = f"select rows.* from {ranges}, lateral ({rows} and {is_in_range} offset 0) rows"
        starts, ends = zip(*page_ranges(self.pages.get(relation.file, {0})), strict=True)
        values = {"starts": list(starts), "ends": list(ends), "xids": list(self.transaction.xids)}
        file = self.files.enter_context(tempfile.TemporaryFile(dir=self.scratch))  # noqa: SIM115
        with session.cursor() as cursor:
            cursor.copy_expert(cursor.mogrify(f"copy ({rows}) to stdout", values), file)
        file.seek(0)
        return file

    def _compare(self, session: Any, relation: Relation, before: IO[bytes], output: IO[bytes]) -> Json | None:
        if not self._relations(session, [relation.oid], []):
            raise self.refusal(f"it has dropped {relation.name}")
        is_truncated = relation.file in self.transaction.deleted_files
        remaining = set() if is_truncated else set(self._select(session, relation, "''", "true"))
        removed = (line for line in before if line[: line.rindex(b"\t") + 1] + b"\n" not in remaining)
        is_added = "true" if is_truncated else "t.xmin::text in (select unnest(%(xids)s))"
        added = self._select(session, relation, self._text_of(relation), is_added)
        if relation.is_catalog:
            old, new = (Counter(line.rpartition(b"\t")[2] for line in lines) for lines in (removed, added))
            if ((old - new) + (new - old)).keys() - {b"\\N\n"}:
                what = "large objects" if "largeobject" in relation.name else "the schema"
                raise self.refusal(f"it has changed {what} ({relation.name.removeprefix('pg_catalog.')})")
            return None
        start = output.tell()
        output.writelines(b"f\t" + line for line in removed)
        output.writelines(b"t\t" + line for line in added)
        table = {"oid": relation.oid, "name": relation.name, "columns": relation.columns}
        return table | {"bytes": output.tell() - start} if output.tell() > start else None
