"""The assessment that precedes every switch to another major version."""

import json

from hacluster_node.import_agent.catalog import Contents
from hacluster_node.import_agent.findings import Findings
from hacluster_node.import_agent.object_kinds import ObjectAssessment, Route

from .server import Server

FREE_SLOTS = """
select least(current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots),
    current_setting('max_wal_senders')::int - (select count(*) from pg_stat_replication))
"""
# The base backup needs a slot and two WAL senders.
SLOTS_FOR_COPY = 2


def check_server(live: Server, route: Route, has_copy: bool) -> Findings:
    findings, admin, needed = Findings(), live.admin, SLOTS_FOR_COPY
    config = json.loads(live.read("patroni.dynamic.json"))
    route.permanent_slots = [*config.get("slots", {}), *(one.get("name", "") for one in config.get("ignore_slots", []))]
    ObjectAssessment(findings, admin, route).check_server()
    for database in live.databases():
        with live.connect(database) as session:
            own, contents = Findings(), Contents.read(session, [], with_extensions=True)
            ObjectAssessment(own, session, route).check_database(contents)
        needed += bool(contents.logged_tables)
        for finding in own.errors + own.warnings:
            finding["message"] = f"in {database}, {finding['message']}"
        findings.errors += own.errors
        findings.warnings += own.warnings
    if route.method != "online":
        return findings
    if admin.value("show wal_level") != "logical":
        hint = f'set wal_level = "logical" in [postgres.parameters], and apply that with version = {live.version} first'
        findings.error("wal_level", "logical replication is not enabled", hint)
    if config.get("synchronous_mode_strict"):
        message = (
            "in strict synchronous mode, the copy on the primary counts as a standby while no replica is connected"
        )
        findings.warn("synchronous", message, "run `hacluster upgrade --discard` soon after the upgrade")
    if not has_copy and (free := admin.value(FREE_SLOTS)) < needed:
        message = f"the upgrade needs {needed} free replication slots and WAL senders, but there are {free}"
        findings.error("slots", message, "raise max_replication_slots and max_wal_senders in [postgres.parameters]")
    return findings
