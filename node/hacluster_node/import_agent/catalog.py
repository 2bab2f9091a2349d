"""Queries that describe the contents of a database."""

import dataclasses

from .database import Session

# PostgreSQL's own objects have lower OIDs.
FIRST_USER_OID = 16384

RELATIONS = f"""
select c.oid, c.oid::regclass::text, c.relkind, c.relpersistence = 'u',
    array(select quote_ident(attname) from pg_attribute
        where attrelid = c.oid and attnum > 0 and not attisdropped order by attname)
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where c.oid >= {FIRST_USER_OID} and c.relkind in ('r', 'p', 'S', 'm') and c.relpersistence <> 't'
    and n.nspname <> 'information_schema' and n.nspname <> all(%s)
    and (%s or not exists (
        select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e'))
order by n.nspname, c.relname
"""
USER_OBJECT = f"""
select pg_describe_object(tableoid, oid, 0) from (
    select tableoid, oid from pg_class where relkind in ('r', 'p', 'S', 'm', 'v', 'f') and relpersistence <> 't'
    union all select tableoid, oid from pg_proc
    union all select tableoid, oid from pg_type
    union all select 'pg_largeobject'::regclass, oid from pg_largeobject_metadata
) o where (oid >= {FIRST_USER_OID} or tableoid = 'pg_largeobject'::regclass)
    and not exists (select from pg_depend where classid = o.tableoid and objid = o.oid and deptype in ('e', 'i'))
limit 1
"""
REFERENCED_ROLES = """
select rolname from pg_roles r, pg_database d
where datname = current_database() and rolname !~ '^pg_' and (r.oid = 10 or r.oid in (
    select refobjid from pg_shdepend where refclassid = 'pg_authid'::regclass
        and classid not in ('pg_publication'::regclass, 'pg_subscription'::regclass)
        and (dbid = d.oid or classid = 'pg_database'::regclass and objid = d.oid)))
order by 1
"""


@dataclasses.dataclass
class Relation:
    oid: int
    # The name includes the schema. The name and the columns are quoted for SQL.
    name: str
    kind: str
    is_unlogged: bool
    columns: list[str]


@dataclasses.dataclass
class Contents:
    """The tables, sequences and materialized views of a database. By default, those of extensions are left out."""

    relations: list[Relation]

    @classmethod
    def read(cls, session: Session, excluded_schemas: list[str], *, with_extensions: bool = False) -> "Contents":
        return cls([Relation(*row) for row in session.query(RELATIONS, excluded_schemas, with_extensions)])

    @property
    def tables(self) -> list[Relation]:
        return [relation for relation in self.relations if relation.kind == "r"]

    @property
    def logged_tables(self) -> list[Relation]:
        return [table for table in self.tables if not table.is_unlogged]

    @property
    def sequences(self) -> list[Relation]:
        return [relation for relation in self.relations if relation.kind == "S"]


@dataclasses.dataclass
class DatabaseProperties:
    owner: str
    connection_limit: int
    comment: str | None
    # The options of CREATE DATABASE that set the encoding and the locale.
    locale: dict[str, str]

    @classmethod
    def read(cls, session: Session, name: str) -> "DatabaseProperties | None":
        rows = session.query(
            """select to_json(d), pg_get_userbyid(datdba), pg_encoding_to_char(encoding),
            shobj_description(oid, 'pg_database') from pg_database d where datname = %s""",
            name,
        )
        if not rows:
            return None
        row, owner, encoding, comment = rows[0]
        locale = {"encoding": encoding, "lc_collate": row["datcollate"], "lc_ctype": row["datctype"]}
        provider = locale["locale_provider"] = {"i": "icu", "b": "builtin"}.get(row.get("datlocprovider"), "libc")
        if provider != "libc":
            locale[f"{provider}_locale"] = row.get("datlocale") or row["daticulocale"]
        if row.get("daticurules"):
            locale["icu_rules"] = row["daticurules"]
        return cls(owner, row["datconnlimit"], comment, locale)

    def describe_locale(self) -> str:
        name = self.locale.get(f"{self.locale['locale_provider']}_locale", self.locale["lc_collate"])
        details = [self.locale["encoding"]]
        if self.locale["lc_ctype"] != self.locale["lc_collate"]:
            details.append(f"LC_CTYPE {self.locale['lc_ctype']}")
        if "icu_rules" in self.locale:
            details.append(f"ICU rules {self.locale['icu_rules']}")
        return f"{name} ({', '.join(details)})"


def find_user_object(session: Session) -> str | None:
    """Returns the description of an object that a user created, or None if the database is empty."""
    description: str | None = session.value(USER_OBJECT)
    return description


def referenced_roles(session: Session) -> list[str]:
    """Returns the database's owners and grantees, and the initial superuser, whose objects are not tracked."""
    return session.column(REFERENCED_ROLES)


def has_large_objects(session: Session) -> bool:
    return bool(session.value("select exists (select from pg_largeobject_metadata)"))


def names_where(session: Session, relations: list[Relation], condition: str) -> str:
    """Returns a list for a message of the relations whose row in pg_class meets `condition`."""
    query = f"select oid::regclass::text from pg_class where oid = any(%s::oid[]) and ({condition}) order by 1"
    return abbreviate(session.column(query, [relation.oid for relation in relations]))


def abbreviate(names: list[str]) -> str:
    return ", ".join(names[:20]) + (f" and {len(names) - 20} more" if len(names) > 20 else "")
