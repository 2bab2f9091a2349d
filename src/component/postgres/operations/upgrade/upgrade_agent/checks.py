"""Finds the reasons why a cluster cannot be upgraded through logical replication."""

from import_agent.catalog import Contents, abbreviate, has_large_objects, names_where
from import_agent.database import Session
from import_agent.findings import Findings
from import_agent.replicability import check_keys, check_triggers

from .server import Server

ALTERNATIVE = "hacluster upgrade --link"
HINT = f"use `{ALTERNATIVE}`"
FREE_SLOTS = """
select least(current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots),
    current_setting('max_wal_senders')::int - (select count(*) from pg_stat_replication))
"""
# The base backup needs a slot and two WAL senders.
SLOTS_FOR_COPY = 2
UNSUPPORTED = {
    "tablespaces": "select spcname from pg_tablespace where spcname !~ '^pg_'",
    "subscriptions": "select subname from pg_subscription",
    "logical replication slots": "select slot_name from pg_replication_slots where slot_type = 'logical'",
    "databases that refuse connections": "select datname from pg_database where not datallowconn and not datistemplate",
}


def check_server(live: Server, is_strict: bool) -> Findings:
    findings, admin, needed = Findings(), live.admin, SLOTS_FOR_COPY
    if admin.value("show wal_level") != "logical":
        hint = f'set wal_level = "logical" in [postgres.parameters], and apply that with version = {live.version} first'
        findings.error("wal_level", "logical replication is not enabled", hint)
    if is_strict:
        message = (
            "in strict synchronous mode, the copy on the primary counts as a standby while no replica is connected"
        )
        findings.warn("synchronous", message, "run `hacluster upgrade --discard` soon after the upgrade")
    for subject, query in UNSUPPORTED.items():
        if names := abbreviate(admin.column(query)):
            findings.error("unsupported", f"an online upgrade cannot keep these {subject}: {names}", HINT)
    for database in live.databases():
        with live.connect(database) as session:
            contents = Contents.read(session, [], with_extensions=True)
            own = check_database(session, contents)
        needed += bool(contents.logged_tables)
        for finding in own.errors + own.warnings:
            finding["message"] = f"in {database}, {finding['message']}"
        findings.errors += own.errors
        findings.warnings += own.warnings
    if (free := admin.value(FREE_SLOTS)) < needed:
        message = f"the upgrade needs {needed} free replication slots and WAL senders, but there are {free}"
        findings.error("slots", message, "raise max_replication_slots and max_wal_senders in [postgres.parameters]")
    return findings


def check_database(session: Session, contents: Contents) -> Findings:
    findings = Findings()
    if session.value("select count(*) from pg_extension where extname = 'timescaledb'"):
        findings.error("unsupported", "TimescaleDB creates tables that are not replicated", HINT)
        return findings
    check_keys(findings, session, contents.logged_tables, ALTERNATIVE)
    check_triggers(findings, session, contents.logged_tables, ALTERNATIVE)
    if has_large_objects(session):
        findings.error("large_objects", "there are large objects, which are not replicated", HINT)
    if names := names_where(session, contents.tables, "relpersistence = 'u'"):
        message = f"these unlogged tables are emptied, as in a switchover: {names}"
        findings.warn("unlogged", message, "to keep the rows of such a table, run ALTER TABLE ... SET LOGGED")
    if names := names_where(session, contents.relations, "relkind = 'm'"):
        message = f"these materialized views keep their contents from the start of the upgrade: {names}"
        findings.warn("materialized_views", message, "run REFRESH MATERIALIZED VIEW afterwards")
    return findings
