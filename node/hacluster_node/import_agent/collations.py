"""Compares the libraries that sort text on the source and in the cluster."""

import dataclasses
import os

from .catalog import DatabaseProperties, abbreviate
from .database import Session
from .findings import Findings

# PostgreSQL records no dependency on the collations that it defines itself.
USED_COLLATIONS = """
select collname, collprovider, collcollate, collctype from pg_collation
where collprovider in ('c', 'i') and oid in (select refobjid from pg_depend where refclassid = 'pg_collation'::regclass)
order by 1
"""
LIBC_VERSION = "select max(pg_collation_actual_version(oid)) from pg_collation where collprovider = 'c'"
DATABASE_VERSION = """
select pg_database_collation_actual_version(oid) from pg_database where datname = current_database()
"""
ICU_VERSION = "select pg_collation_actual_version(oid) from pg_collation where collname = 'und-x-icu'"


@dataclasses.dataclass
class Collation:
    name: str
    is_icu: bool
    # The locales that the C library must provide.
    locales: set[str]

    @property
    def is_code_point_order(self) -> bool:
        return not self.is_icu and all(name.partition(".")[0] in ("C", "POSIX") for name in self.locales)


def read_collations(session: Session) -> list[Collation]:
    """Returns the collations that columns, indexes and other objects name."""
    return [
        Collation(name, provider == "i", set(locales) if provider == "c" else set())
        for name, provider, *locales in session.query(USED_COLLATIONS)
    ]


def check_collation_versions(
    findings: Findings, source: Session, cluster: Session, kept: DatabaseProperties | None
) -> None:
    """Warns if a collation has the same name in the cluster, but comes from another version of its library.

    `kept` has the locale of the database, unless the import changes that locale.
    """
    used, libc = read_collations(source), source.value(LIBC_VERSION)
    if kept and (provider := kept.locale["locale_provider"]) != "builtin":
        used.insert(0, Collation(kept.describe_locale(), provider == "icu", {kept.locale["lc_collate"]}))
        if provider == "libc" and source.version >= 15:
            libc = libc or source.value(DATABASE_VERSION)
    for is_icu, library, before, after in (
        (False, "the C library", libc, (os.confstr("CS_GNU_LIBC_VERSION") or "").removeprefix("glibc ")),
        (True, "ICU", source.value(ICU_VERSION), cluster.value(ICU_VERSION)),
    ):
        names = [one.name for one in used if one.is_icu == is_icu and not one.is_code_point_order]
        if names and before != after:
            change = f"from {before or 'an unknown version'} to {after}"
            findings.warn(
                "collation_version",
                f"the collation version of {library} changes {change}, which affects {abbreviate(names)}",
                "text may sort differently; the import builds all indexes again, so they need no REINDEX",
            )
