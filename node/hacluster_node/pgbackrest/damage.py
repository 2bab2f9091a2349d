"""Names the relations in which the newest backup found page checksum errors."""

import contextlib
import re

from hacluster_node.host_agent.process import AgentError, Json

from .archive import Archive
from .instance import Instance

MAX_NAMED_FILES = 5
DEFAULT_TABLESPACE, GLOBAL_TABLESPACE = "1663", "1664"
RELATION_FILE = re.compile(
    r"(?:global|(?:base|pg_tblspc/(?P<tablespace>\d+)/[^/]+)/(?P<database>\d+))/(?P<node>\d+)(?:_[a-z]+)?(?:\.\d+)?"
)
DESCRIBE_RELATION = """set search_path = pg_catalog;
    select coalesce(
        (select 'TOAST data of ' || pg_describe_object(tableoid, oid, 0) from pg_class where reltoastrelid = relation),
        pg_describe_object('pg_class'::regclass, relation, 0))
    from pg_filenode_relation({tablespace}, {node}) as relation"""


def describe_file(instance: Instance, path: str) -> str:
    """Returns the relation with its file, or only the file if the relation cannot be found."""
    if not (file := RELATION_FILE.fullmatch(path)):
        return f"file {path}"
    with contextlib.suppress(AgentError):
        tablespace, database = GLOBAL_TABLESPACE, "postgres"
        if file["database"]:
            tablespace = file["tablespace"] or DEFAULT_TABLESPACE
            database = instance.query(f"select datname from pg_database where oid = {file['database']}")
        sql = DESCRIBE_RELATION.format(tablespace=tablespace, node=file["node"])
        if database and (relation := instance.query(sql, database=database)):
            text = f"{relation} in database {database} ({path})"
            return "".join(character if character.isprintable() else "?" for character in text)
    return f"file {path}"


def find_damage(archive: Archive) -> Json | None:
    """Returns the label of the newest backup and its damaged relations, or None if it has none."""
    backups = archive.info["backups"]
    if not backups or not backups[-1]["is_damaged"]:
        return None
    label = backups[-1]["label"]
    files = archive.damaged_files(label)
    relations = [describe_file(archive.instance, path) for path in files[:MAX_NAMED_FILES]]
    if len(files) > MAX_NAMED_FILES:
        relations.append(f"and others ({len(files)} files in all)")
    return {"label": label, "relations": relations}
