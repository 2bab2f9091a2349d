"""Records the locks that a migration takes on a branch, and the tables that it rewrites."""

from typing import Any

from hacluster_node.common import Json
from hacluster_node.postgres.client import query

# The modes that block writes, from the weakest to the strongest. The last one also blocks reads.
MODES = ["ShareLock", "ShareRowExclusiveLock", "ExclusiveLock", "AccessExclusiveLock"]
# An event trigger also sees the locks of statements that are too short for polling.
INSTALL = """
set session_replication_role = replica;
create schema hacluster_check;
create table hacluster_check.locks (relation oid, mode text);
create function hacluster_check.record_locks() returns event_trigger language plpgsql security definer
set search_path = '' as 'begin insert into hacluster_check.locks select relation, mode from pg_locks
    where pid = pg_backend_pid() and relation is not null except table hacluster_check.locks; end';
create event trigger hacluster_check on ddl_command_end execute function hacluster_check.record_locks()
"""
TABLES = """select oid, oid::regclass::text, pg_relation_filenode(oid), pg_total_relation_size(oid) from pg_class
where relkind in ('r', 'p', 'm') and oid >= 16384 and relpersistence <> 't'"""


class SchemaWatch:
    def __init__(self, session: Any) -> None:
        self.session = session
        self.before = query(session, f"set role none; set statement_timeout = 0; {TABLES}")
        query(session, INSTALL)

    def report(self) -> list[Json]:
        """Returns the existing tables that were locked against writes, rewritten or dropped."""
        files = {oid: file for oid, _, file, _ in query(self.session, TABLES)}
        locks = set(query(self.session, "table hacluster_check.locks"))
        tables = [
            {
                "name": name,
                "bytes": size,
                "lock": next((mode for mode in reversed(MODES) if (oid, mode) in locks), None),
                "is_dropped": oid not in files,
                "is_rewritten": files.get(oid, file) != file,
            }
            for oid, name, file, size in self.before
        ]
        affected = [table for table in tables if table["lock"] or table["is_rewritten"] or table["is_dropped"]]
        return sorted(affected, key=lambda table: -table["bytes"])
