"""The columns, unique indexes and foreign keys of the tables that an undo changes."""

from dataclasses import dataclass
from typing import Any, NamedTuple

from hacluster_node.postgres.client import query

from .changes import COLUMNS

OPERATOR = """(select format('operator(%%I.%%s)', nspname, oprname) from pg_operator o
    join pg_namespace n on n.oid = oprnamespace where o.oid = {})"""
EQUALITY = """(select amopopr from pg_amop join pg_opclass class on class.oid = indclass[k - 1]
    where (amopfamily, amoplefttype, amoprighttype, amopstrategy) = (opcfamily, opcintype, opcintype, 3))"""
NAMES = """array(select quote_ident(attname) from pg_attribute
    where attrelid = c.oid and attnum > 0 and not attisdropped and {} order by attnum)"""
TABLE = f"""
select c.oid::regclass::text, {COLUMNS}, {NAMES.format("attgenerated = ''")}, {NAMES.format("attidentity = 'a'")},
    (select min(name) from (select tgname from pg_trigger where tgrelid = c.oid and tgenabled in ('A', 'R')
        union select rulename from pg_rewrite where ev_class = c.oid and ev_enabled in ('A', 'R')) active (name))
from pg_class c where c.oid = %(oid)s and relkind = 'r'
"""
INDEXES = f"""
select relname,
    array(select array[pg_get_indexdef(indexrelid, k, true),
            {OPERATOR.format(f"coalesce(conexclop[k], {EQUALITY})")}]
        from generate_series(1, indnkeyatts) k order by k),
    coalesce(pg_get_expr(indpred, indrelid), 'true'), not indimmediate,
    indisvalid and not indisexclusion and indpred is null and indexprs is null and not exists (
        select from pg_attribute
        where attrelid = indrelid and attnum = any(indkey[0:indnkeyatts - 1]) and not attnotnull)
from pg_index join pg_class c on c.oid = indexrelid left join pg_constraint on conindid = indexrelid and contype = 'x'
where indrelid = %(oid)s and indisready and (indisunique or indisexclusion) order by indisprimary desc, indexrelid
"""
SIDE = """{0}::regclass::text, (select relkind = 'p' from pg_class where oid = {0}),
    array(select {0} union select relid::oid from pg_partition_tree({0}))"""
FOREIGN_KEYS = f"""
select {SIDE.format("conrelid")}, {SIDE.format("confrelid")},
    array(select array[quote_ident(child.attname), quote_ident(parent.attname), {OPERATOR.format("between_tables")},
            {OPERATOR.format("within_parent")}]
        from unnest(conkey, confkey, conpfeqop, conppeqop) k (own, referenced, between_tables, within_parent)
        join pg_attribute child on (child.attrelid, child.attnum) = (conrelid, own)
        join pg_attribute parent on (parent.attrelid, parent.attnum) = (confrelid, referenced))
from pg_constraint where contype = 'f' and conparentid = 0 and array[conrelid, confrelid] && array(
    select unnest(%(oids)s::oid[])
    union select pg_partition_ancestors(oid) from unnest(%(oids)s::oid[]) oid)
order by oid
"""


class Index(NamedTuple):
    """A unique index or an exclusion constraint."""

    name: str
    # Each expression with the operator by which two rows collide.
    parts: list[list[str]]
    predicate: str
    is_deferrable: bool
    can_identify_rows: bool


@dataclass
class Table:
    oid: int
    name: str
    # The name and the type of each column.
    columns: list[list[str]]
    insertable: list[str]
    always_identity: list[str]
    # A trigger or rule that also fires for a replica session.
    active_trigger: str | None
    indexes: list[Index]

    @classmethod
    def read(cls, session: Any, oid: int) -> "Table | None":
        indexes = [Index(*row) for row in query(session, INDEXES, oid=oid)]
        for name, columns, insertable, always_identity, trigger in query(session, TABLE, oid=oid):
            return cls(oid, name, columns, insertable, always_identity, trigger, indexes)
        return None

    @property
    def key(self) -> Index | None:
        return next((index for index in self.indexes if index.can_identify_rows), None)

    @property
    def work(self) -> str:
        """The temporary table with this table's rows from before and after the transaction."""
        return f"pg_temp.undo_{self.oid}"


class Side(NamedTuple):
    name: str
    is_partitioned: bool
    # The table and its partitions.
    oids: list[int]

    @property
    def rows(self) -> str:
        return self.name if self.is_partitioned else f"only {self.name}"


class KeyColumn(NamedTuple):
    child: str
    parent: str
    parent_equals_child: str
    parent_equals_parent: str


class ForeignKey(NamedTuple):
    child: Side
    parent: Side
    columns: list[KeyColumn]

    @classmethod
    def read_all(cls, session: Any, oids: list[int]) -> list["ForeignKey"]:
        rows = query(session, FOREIGN_KEYS, oids=oids)
        return [cls(Side(*row[:3]), Side(*row[3:6]), [KeyColumn(*column) for column in row[6]]) for row in rows]
