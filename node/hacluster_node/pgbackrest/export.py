"""Exports one database of a recovery server as an SQL script with masked values.

Only masked values leave the host, so no interruption can leave original values at the destination.
"""

import base64
import contextlib
import hashlib
import json
import select
import subprocess
import tempfile
import zlib
from collections.abc import Generator, Iterator
from typing import Any

from hacluster_node.host_agent.process import AgentError, Json, raise_if_cancelled

from .instance import SESSION_OPTIONS
from .masking import DIGITS, Column, hash_lengths, spread
from .server import RecoveryServer

# In Base64, a piece must fit into the transport's lines of 1 MiB.
PIECE_BYTES = 512 << 10
# Fixed formats make the masked value of a column independent of the database's settings.
OPTIONS = f"{SESSION_OPTIONS} -c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=3 -c role=none"
COLUMNS = """
select attrelid::regclass::text, quote_ident(attname), attname, b.typname, b.typcategory,
    case when b.typname in ('varchar', 'bpchar') then nullif(greatest(atttypmod, t.typtypmod), -1) - 4 end,
    attnotnull or t.typnotnull, attgenerated <> '', relkind = 'r', attinhcount > 0
from pg_attribute join pg_class c on c.oid = attrelid join pg_type t on t.oid = atttypid
    join pg_type b on b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
where relkind in ('r', 'p') and c.oid >= 16384 and relpersistence <> 't' and attnum > 0 and not attisdropped
    and (c.oid in (select unnest(extconfig) from pg_extension)
        or not exists (select from pg_depend where classid = c.tableoid and objid = c.oid and deptype = 'e'))
order by 1, attnum
"""
LINKS = """
select conrelid::regclass::text, a.attname, confrelid::regclass::text, b.attname
from pg_constraint, unnest(conkey, confkey) k (own, referenced), pg_attribute a, pg_attribute b
where contype = 'f' and (a.attrelid, a.attnum, b.attrelid, b.attnum) = (conrelid, own, confrelid, referenced)
union all select inhrelid::regclass::text, attname, inhparent::regclass::text, attname
from pg_inherits join pg_attribute on attrelid = inhparent
"""
UNIQUE_KEYS = """
select indrelid::regclass::text, array_agg(attname), coalesce(pg_get_expr(indpred, indrelid), 'true')
from pg_index join pg_attribute on attrelid = indrelid and attnum = any(indkey[0:indnkeyatts - 1])
where indisunique and indexprs is null group by indexrelid, 1, 3
"""
ROLES = """
select rolname from pg_roles where rolname !~ '^pg_' and oid in (select refobjid from pg_shdepend
    where dbid = (select oid from pg_database where datname = current_database()))
"""
# These objects would run production's jobs, or reach other servers with production's passwords.
DROP_ACTIVE_OBJECTS = r"""
set session_replication_role = replica;
drop extension if exists pg_cron cascade;
select format('drop user mapping for %s server %I', case umuser when 0 then 'public' else quote_ident(usename) end,
    srvname) from pg_user_mappings \gexec
"""
EMAIL = "[[:alnum:]]@[[:alnum:]-]+[.][[:alpha:]]"
SAMPLE_ROWS = 1000


def literal(text: str) -> str:
    return "E'" + text.replace("\\", "\\\\").replace("'", "''") + "'"


class MaskedExport:
    def __init__(self, server: RecoveryServer, database: str, secret: str) -> None:
        self.server, self.instance, self.database = server, server.instance, database
        # The key stays on this host. With it, a list of guesses would reveal the masked values.
        self.key = hashlib.sha256(f"masking {secret}".encode()).hexdigest()
        self.copies: dict[str, tuple[str, str]] = {}
        self.pieces = self._compress()

    def _query(self, sql: str) -> str:
        return self.instance.query(f"set search_path = ''; {sql}", str(self.server.scratch), 3600, self.database)

    def _rows(self, sql: str) -> list[list[Any]]:
        as_list = "(select json_agg(value order by ordinality) from json_each(to_json(q)) with ordinality)"
        return list(json.loads(self._query(f"select json_agg({as_list}) from ({sql}) q") or "[]"))

    def _names(self, sql: str) -> list[str]:
        return [row[0] for row in self._rows(sql)]

    def plan(self, rules: dict[str, str]) -> Json:
        if not self.server.query(f"select 1 from pg_database where datname = {literal(self.database)}"):
            raise AgentError(f"the backup has no database {self.database}")
        self._query(DROP_ACTIVE_OBJECTS)
        extensions = self._names("select extname from pg_extension")
        if "timescaledb" in extensions:
            raise AgentError("a database with TimescaleDB cannot be copied with masking")
        columns = {(row[0], row[2]): Column(*row) for row in self._rows(COLUMNS)}
        pairs = [((row[0], row[1]), (row[2], row[3])) for row in self._rows(LINKS)]
        links = [(columns[one], columns[other]) for one, other in pairs if one in columns and other in columns]
        methods = spread({self._find(name, columns): method for name, method in rules.items()}, links)
        digits = hash_lengths(list(columns.values()), links)
        for table, names, condition in self._rows(UNIQUE_KEYS):
            key = [columns[table, name] for name in names if (table, name) in columns]
            self._require_unique(key, condition, methods, digits)
        tables: dict[str, list[Column]] = {}
        for column in columns.values():
            if column.has_rows and not column.is_generated:
                tables.setdefault(column.table, []).append(column)
        suspects = [column for column in columns.values() if column.looks_personal()]
        for table, own in tables.items():
            suspects += self._with_addresses(table, [column for column in own if column not in methods])
            if any(methods.get(column, "keep") != "keep" for column in own):
                values = ", ".join(
                    column.masked(methods.get(column, "keep"), self.key, digits[column]) for column in own
                )
                self.copies[table] = (", ".join(column.quoted for column in own), values)
        return {
            "masked": {str(column): method for column, method in methods.items() if not column.is_inherited},
            "unmasked": sorted({str(column) for column in suspects if column not in methods}),
            "roles": self._names(ROLES),
            "extensions": extensions,
        }

    def _require_unique(
        self, key: list[Column], condition: str, methods: dict[Column, str], digits: dict[Column, int]
    ) -> None:
        """Fails if a short hash gives two rows the same unique key, whose index the copy could then not build."""
        short = next((column for column in key if methods.get(column) == "hash" and digits[column] < DIGITS), None)
        if short is None:
            return
        values = ", ".join(f"({one.masked(methods.get(one, 'keep'), self.key, digits[one])})::text" for one in key)
        rows = f"from only {short.table} where ({condition}) and row({values}) is not null"
        if self._query(f"select count(*) > count(distinct row({values})) {rows}") == "t":
            message = f"{short} is unique, but a hash of {digits[short]} digits gives some rows the same value"
            raise AgentError(message, f'use "keep", or widen the column to {DIGITS} characters')

    def _find(self, name: str, columns: dict[tuple[str, str], Column]) -> Column:
        parts = self._rows(f"select quote_ident(part), part from unnest(parse_ident({literal(name)})) part")
        table = ".".join(["public"] * (len(parts) == 2) + [quoted for quoted, _ in parts[:-1]])
        column = columns.get((table, parts[-1][1]))
        if column is None:
            hint = "write TABLE.COLUMN or SCHEMA.TABLE.COLUMN, with double quotes around a name with capitals"
            raise AgentError(f"the masking rule {name} names no column of {self.database}", hint)
        if column.is_generated:
            raise AgentError(f"{name} is a generated column", "mask the columns from which it is computed")
        return column

    def _with_addresses(self, table: str, columns: list[Column]) -> list[Column]:
        """Returns the columns whose first rows contain an email address."""
        texts = [column for column in columns if column.category in "SAUC" and column.type not in ("bytea", "uuid")]
        if not texts:
            return []
        tests = ", ".join(
            f"""bool_or(left({column.quoted}::text, 10000) collate "C" ~ '{EMAIL}')""" for column in texts
        )
        found = self._query(f"select {tests} from (select * from only {table} limit {SAMPLE_ROWS}) sample")
        return [column for column, result in zip(texts, found.split("|"), strict=True) if result == "t"]

    def read(self) -> str | None:
        """Returns the next piece of the compressed script, or None at its end."""
        piece = next(self.pieces, None)
        return None if piece is None else base64.b64encode(piece).decode()

    def close(self) -> None:
        self.pieces.close()

    def _compress(self) -> Generator[bytes, None, None]:
        compressor, piece = zlib.compressobj(1), b""
        for data in self.script():
            piece += compressor.compress(data)
            if len(piece) >= PIECE_BYTES:
                yield piece
                piece = b""
        yield piece + compressor.flush()

    def script(self, *options: str) -> Iterator[bytes]:
        """The options are those of pg_dump for the definitions."""
        dump = ["pg_dump", "--encoding=UTF8", "--no-publications", "--no-subscriptions", "--no-tablespaces"]
        # Large objects cannot be masked.
        dump.append("--no-blobs")
        yield from self._output([*dump, *options, "--section=pre-data"])
        yield from self._output([*dump, "--section=data", *(f"--exclude-table-data={name}" for name in self.copies)])
        for table, (names, values) in self.copies.items():
            yield f"COPY {table} ({names}) FROM stdin;\n".encode()
            copy = f"set search_path = ''; copy (select {values} from only {table}) to stdout"
            yield from self._output(["psql", "-Xq", "-v", "ON_ERROR_STOP=1"], copy)
            yield b"\\.\n"
        yield from self._output([*dump, "--section=post-data"])

    def _output(self, command: list[str], sql: str = "") -> Iterator[bytes]:
        environment = {"PGHOST": str(self.server.scratch), "PGPORT": str(self.instance.port), "PGOPTIONS": OPTIONS}
        environment |= {"PGDATABASE": self.database, "PGCLIENTENCODING": "UTF8"}
        with (
            tempfile.TemporaryFile() as statements,
            tempfile.TemporaryFile() as errors,
            contextlib.ExitStack() as stack,
        ):
            statements.write(sql.encode())
            statements.seek(0)
            program = [self.instance.program(command[0]), *command[1:]]
            child = subprocess.Popen(
                program,
                bufsize=0,
                stdin=statements,
                stdout=subprocess.PIPE,
                stderr=errors,
                user="postgres",
                env=environment,
                cwd="/",
            )
            stack.enter_context(child)
            stack.callback(child.kill)
            assert child.stdout is not None
            while True:
                raise_if_cancelled()
                if select.select([child.stdout], [], [], 0.2)[0]:
                    if not (data := child.stdout.read(65536)):
                        break
                    yield data
            if child.wait() != 0:
                errors.seek(0)
                raise AgentError(f"cannot export {self.database}: {errors.read().decode(errors='replace').strip()}")
