"""Describes transactions by the tables that they have changed."""

from collections import Counter, defaultdict
from collections.abc import Callable
from contextlib import closing
from typing import Any

from hacluster_node.common import Json
from hacluster_node.postgres.client import query

from .changes import FIRST_USER_OID, database_of
from .transactions import Transaction

# A partition is listed as its table.
NAMES = """select key, c.oid, relkind, coalesce(pg_partition_root(c.oid), c.oid)::regclass::text
from unnest(%(keys)s::text[]) key join pg_class c on c.oid = case when key ~ '/'
    then pg_filenode_relation(split_part(key, '/', 1)::oid, split_part(key, '/', 3)::oid)::oid else key::oid end"""
VERBS = {"DELETE": "deleted", "UPDATE": "updated", "INSERT": "inserted"}


def describe(
    transactions: list[Transaction], connect: Callable[[str], Any], table: str | None, min_rows: int
) -> list[Json]:
    """Returns the transactions that have changed at least `min_rows` rows, or emptied or dropped a table."""
    by_database = defaultdict(list)
    for transaction in transactions:
        if transaction.deleted_files or transaction.rows.total() >= min_rows:
            by_database[database_of(transaction)].append(transaction)
    if not by_database:
        return []
    with closing(connect("postgres")) as session:
        databases = query(session, "select oid, datname from pg_database where datallowconn")
    found = []
    for oid, database in ((oid, name) for oid, name in databases if oid in by_database):
        keys = {key for one in by_database[oid] for key in [*(file for _, file in one.rows), *locked(one)]}
        with closing(connect(database)) as session:
            rows = query(session, f"set role none; set search_path = public; {NAMES}", keys=list(keys))
        names = {key: name if kind in "rpm" and own >= FIRST_USER_OID else "" for key, own, kind, name in rows}
        for transaction in by_database[oid]:
            changes = [one for one in changes_of(transaction, names) if table in (None, one["table"])]
            if sum(min_rows if one["rows"] is None else one["rows"] for one in changes) >= max(min_rows, 1):
                fields = {name: getattr(transaction, name) for name in ("xid", "time", "undoes", "undone_by")}
                found.append(fields | {"database": database, "changes": changes})
    return sorted(found, key=lambda one: -one["time"])


def locked(transaction: Transaction) -> list[str]:
    return [str(relation) for _, relation in transaction.locks] if transaction.deleted_files else []


def changes_of(transaction: Transaction, names: dict[str, str]) -> list[Json]:
    """`names` has an empty name for a catalog, an index or a TOAST table, and none for a relation that is gone."""
    rows: Counter[tuple[str, str]] = Counter()
    for (operation, file), count in transaction.rows.items():
        if name := names.get(file, "a table that was since dropped or rewritten"):
            rows[name, VERBS[operation]] += count
    changes: list[Json] = [{"table": name, "action": verb, "rows": count} for (name, verb), count in rows.most_common()]
    tables = sorted({names[key] for key in locked(transaction) if names.get(key)})
    emptied = [{"table": name, "action": "truncated or altered", "rows": None} for name in tables]
    if not tables and any(key not in names for key in locked(transaction)):
        emptied = [{"table": "a table or index", "action": "dropped", "rows": None}]
    return emptied + changes
