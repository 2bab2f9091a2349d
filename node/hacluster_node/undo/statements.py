"""Writes the SQL that reverses a transaction.

A work table has one row for each changed row: its value `before` and `after` the transaction, the current `place` of
the latter, and a `conflict` if it cannot be reversed. Triggers are off, including those that enforce foreign keys, so
these statements make the same checks under the same row locks.
"""

from collections.abc import Iterable, Iterator

from .changes import EXACT_TEXT, UNRESTRICTED
from .schema import ForeignKey, Index, Table
from .transactions import MARKER

# Locks are given up before a waiting client would be chosen as the victim of a deadlock.
SESSION = f"""{EXACT_TEXT}{UNRESTRICTED}set session_replication_role = replica; set default_transaction_read_only = off;
set default_transaction_isolation = 'read committed'; set lock_timeout = '500ms'; set temp_buffers = '64MB';
set random_page_cost = 1.1;
create temp table undo_places (relation oid, place tid, primary key (relation, place));
"""
# The row `t` remains as it is.
IS_KEPT = "not exists (select from pg_temp.undo_places where (relation, place) = (t.tableoid, t.ctid))"
HAS_CONFLICTS = "HACUC"


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def all_of(conditions: Iterable[str]) -> str:
    return " and ".join(conditions)


def same_key(table: Table, one: str, other: str) -> str:
    return all_of(f"{one}.{name} {equals} {other}.{name}" for name, equals in table.key.parts) if table.key else "false"


def copy_statement(table: Table) -> str:
    return f"copy {table.work}_input from stdin;\n"


def before_copy(table: Table) -> str:
    return f"create table {table.work}_input (is_added boolean, place tid, writer xid, value {table.name});\n"


def after_copy(table: Table) -> str:
    """Pairs the two versions of each row by their key."""
    old, new = (f"(select * from {table.work}_input where {test})" for test in ("not is_added", "is_added"))
    return f"""create table {table.work} as
select o.place is not null as has_before, o.value as before, n.place is not null as has_after, n.value as after,
    n.place as origin, n.writer, null::tid as place, null::text as conflict
from {old} o full join {new} n on {same_key(table, "(o.value)", "(n.value)")}
where format('%s', o.value) <> format('%s', n.value);
drop table {table.work}_input;
analyze {table.work};
"""


def index_values(index: Index, row: str) -> str:
    values = ", ".join(f"{expression} as k{number}" for number, (expression, _) in enumerate(index.parts))
    return f"(select {values} from (select ({row}).*) t where {index.predicate})"


def needs_replacement(table: Table) -> str:
    """Returns the query for whether UPDATE cannot restore the rows, so that they must be deleted and inserted."""
    if not table.key:
        return f"select bool_or(has_before) and bool_or(has_after) from {table.work}"
    pairs = f"{table.work} w"
    tests = [f"select from {pairs} where (before).{name} <> (after).{name}" for name in table.always_identity]
    # One row takes the unique value of another, which a single UPDATE allows only in one order.
    for index in (index for index in table.indexes if index is not table.key):
        old, new = (
            f"(select origin, v.* from {pairs}, lateral {index_values(index, row)} v where has_before and has_after)"
            for row in ("w.before", "w.after")
        )
        collides = all_of(f"o.k{number} {equals} n.k{number}" for number, (_, equals) in enumerate(index.parts))
        tests.append(f"select from {old} o join {new} n on {collides} and o.origin <> n.origin")
    return "select " + (" or ".join(f"exists ({test})" for test in tests) or "false")


class Statements:
    def __init__(self, xid: int, tables: list[Table], keys: list[ForeignKey], replaced: set[int]) -> None:
        self.xid, self.tables, self.keys, self.replaced = xid, tables, keys, replaced

    def _among(self, oids: list[int]) -> list[Table]:
        return [table for table in self.tables if table.oid in oids]

    def indexes(self) -> str:
        """Keeps the checks of foreign keys linear, whatever the planner estimates."""
        return "".join(
            dict.fromkeys(
                f"create index on {table.work} ({', '.join(f'((before).{one.parent})' for one in key.columns)});\n"
                for key in self.keys
                for table in self._among(key.parent.oids)
            )
        )

    def find_conflicts(self, with_locks: bool) -> str:
        """Marks the conflicts. A row that stays can cause further conflicts, so the checks are repeated."""
        checks = [check for table in self.tables for check in self._unique_checks(table)]
        checks += [check for key in self.keys for check in self._key_checks(key)]
        places = " union all ".join(
            f"select {table.oid}::oid, place from {table.work} where conflict is null and has_after"
            for table in self.tables
        )
        steps = [self._locate(table, with_locks) for table in self.tables]
        steps += [lock for key in self.keys if with_locks for lock in self._parent_locks(key)]
        body = f"""#variable_conflict use_column
declare undo_is_settled boolean; begin
{"".join(steps)}loop
undo_is_settled := true;
delete from pg_temp.undo_places;
insert into pg_temp.undo_places {places};
analyze pg_temp.undo_places;
{"".join(checks)}exit when undo_is_settled;
end loop; end"""
        return do_block(body)

    def _locate(self, table: Table, with_locks: bool) -> str:
        # Without a key, only the very row that the transaction wrote is its own.
        is_same = same_key(table, "t", "(w.after)") if table.key else "t.ctid = w.origin and t.xmin = w.writer"
        return f"""update {table.work} set conflict = null where conflict is not null;
update {table.work} w set place = (select t.ctid from only {table.name} t where {is_same}
    and format('%s', t.*) = format('%s', w.after){" for update" * with_locks}) where has_after;
update {table.work} set conflict = 'changed or deleted since' where has_after and place is null;
"""

    def _unique_checks(self, table: Table) -> Iterator[str]:
        for index in table.indexes:
            collides = all_of(f"({part}) {equals} undo_own.k{n}" for n, (part, equals) in enumerate(index.parts))
            other = f"(select from only {table.name} t where {index.predicate} and {collides} and {IS_KEPT})"
            test = f"has_before and exists (select from {index_values(index, 'w.before')} undo_own, lateral {other} t)"
            yield mark(table, test, f"another row has its value in {index.name}")

    def _parent_locks(self, key: ForeignKey) -> Iterator[str]:
        refers = all_of(f"t.{one.parent} {one.parent_equals_child} (w.before).{one.child}" for one in key.columns)
        for table in self._among(key.child.oids):
            is_parent = f"exists (select from {table.work} w where {refers})"
            yield f"perform from {key.parent.rows} t where {is_parent} for key share;\n"

    def _key_checks(self, key: ForeignKey) -> Iterator[str]:
        def is_not_restored(values: list[str]) -> str:
            """Returns the condition that the undo restores no parent row whose key has these values."""
            equal = all_of(f"(o.before).{one.parent} {value}" for one, value in zip(key.columns, values, strict=True))
            return all_of(
                [
                    f"not exists (select from {parent.work} o where o.conflict is null and {equal})"
                    for parent in self._among(key.parent.oids)
                ]
                or ["true"]
            )

        own = [f"{one.parent_equals_child} (w.before).{one.child}" for one in key.columns]
        is_parent = all_of(f"t.{one.parent} {value}" for one, value in zip(key.columns, own, strict=True))
        has_key = all_of(f"num_nulls((w.before).{one.child}) = 0" for one in key.columns)
        for table in self._among(key.child.oids):
            is_gone = f"not exists (select from {key.parent.rows} t where {is_parent} and {IS_KEPT})"
            test = f"{has_key} and {is_not_restored(own)} and {is_gone}"
            yield mark(table, test, f"its row in {key.parent.name} is gone")
        vanishes = "has_after and " + is_not_restored(
            [f"{one.parent_equals_parent} (w.after).{one.parent}" for one in key.columns]
        )
        is_child = all_of(f"(w.after).{one.parent} {one.parent_equals_child} t.{one.child}" for one in key.columns)
        for table in self._among(key.parent.oids):
            test = f"{vanishes} and exists (select from {key.child.rows} t where {is_child} and {IS_KEPT})"
            check = mark(table, test, f"a later row in {key.child.name} refers to it")
            # Without an index on the foreign key, the check reads the whole table.
            yield f"if exists (select from {table.work} w where {vanishes}) then\n{check}end if;\n"

    def transaction(self, sequences: list[list[int]], skips_conflicts: bool) -> str:
        """Returns the statements between BEGIN and COMMIT."""
        # A client's UPDATE would miss a row that is replaced, and a deferrable index is checked by a trigger.
        locked = [one for one in self.tables if one.oid in self.replaced or any(i.is_deferrable for i in one.indexes)]
        text = "".join(f"lock table only {table.name} in exclusive mode;\n" for table in locked)
        text += self.find_conflicts(with_locks=True)
        if not skips_conflicts:
            found = " or ".join(f"exists (select from {one.work} where conflict is not null)" for one in self.tables)
            error = f"raise 'rows have changed since transaction {self.xid}' using errcode = '{HAS_CONFLICTS}'"
            text += do_block(f"begin if {found} then {error}; end if; end")
        text += "".join(map(self._changes, self.tables))
        for oid, value in sequences:
            is_behind = (
                f"coalesce(sign(seqincrement) * ({value}::numeric - pg_sequence_last_value(seqrelid)) > 0, true)"
            )
            text += f"select setval(seqrelid, {value}) from pg_sequence where seqrelid = {oid} and {is_behind};\n"
        return text + f"select pg_logical_emit_message(true, '{MARKER} {self.xid}', '');\n"

    def _changes(self, table: Table) -> str:
        settable = [name for name in table.insertable if name not in table.always_identity]
        is_update = "false" if table.oid in self.replaced else "(w.has_before and w.has_after)"
        located = f"{table.work} w where t.ctid = w.place and w.conflict is null"
        text = f"delete from only {table.name} t using {located} and not {is_update};\n"
        if settable:
            assignments = ", ".join(f"{name} = (w.before).{name}" for name in settable)
            text += f"update only {table.name} t set {assignments} from {located} and {is_update};\n"
        names = f" ({', '.join(table.insertable)})" if table.insertable else ""
        return f"""{text}insert into {table.name}{names} overriding system value
select {", ".join(f"(w.before).{name}" for name in table.insertable)} from {table.work} w
where has_before and conflict is null and not {is_update};
"""


def mark(table: Table, test: str, conflict: str) -> str:
    return f"""update {table.work} w set conflict = {literal(conflict)} where conflict is null and {test};
if found then undo_is_settled := false; end if;
"""


def do_block(body: str) -> str:
    tag = "undo"
    while f"${tag}$" in body:
        tag += "_"
    return f"do ${tag}$\n{body} ${tag}$;\n"
