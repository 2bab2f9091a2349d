"""The requests of the import agent."""

import contextlib
import dataclasses
import json
import math
import secrets
import shlex
import sys
from collections.abc import Iterator

from hacluster_node.host_agent.process import AgentError, Json, Progress, shielded, wait_until
from hacluster_node.host_agent.protocol import send, serve

from .assessment import Assessment, review_before_cutover
from .capabilities import describe_host
from .catalog import Contents, DatabaseProperties, Relation, abbreviate, has_large_objects
from .comparison import Comparison
from .coverage import require_replicated
from .cutover import Cutover
from .database import Session, SqlError
from .replication import Replication
from .script_load import ScriptLoad
from .servers import Cluster, Source
from .settings import copy_database_settings
from .staging import Record, Staging
from .transfer import copy_snapshot, schema_digest

WRITE_COUNT = "select sum(n_tup_ins + n_tup_upd + n_tup_del) from pg_stat_user_tables"
# A snapshot shows the file that a table had then, and the function returns its present file.
IS_REWRITTEN = "select relfilenode is distinct from pg_relation_filenode(oid) from pg_class where oid = %s"
# The problem and the next command for an import that no agent is working on.
INTERRUPTED_PHASES = {
    "copying": ("the copy was interrupted", "abort"),
    "cutover": ("the cutover was interrupted, and the source may be closed", "cutover"),
    "cleanup": ("the database is in use, but the cleanup is unfinished", "cutover"),
}
# The key of the advisory lock that a working agent holds.
LOCK_KEY = 0x68616369


@contextlib.contextmanager
def exported_snapshot(source: Source) -> Iterator[str]:
    with source.connect() as session, session.read_transaction():
        yield session.value("select pg_export_snapshot()")


def is_lost_to_snapshot(session: Session, table: Relation) -> bool:
    """Returns whether TRUNCATE or ALTER TABLE has replaced the rows that the session's snapshot had.

    The table then appears empty, also to pg_dump, so a comparison would accept an empty copy.
    """
    # The first query locks the table, so that the second query describes the same file.
    is_empty = not session.query(f"select from only {table.name} limit 1")
    return is_empty and bool(session.value(IS_REWRITTEN, table.oid))


class Requests:
    def __init__(self, fields: Json) -> None:
        self.cluster, self.data = Cluster(fields["port"], fields["version"]), fields["data"]
        # Every message is sent, because a rate limit could drop the message that announces a long step.
        self.progress: Progress = lambda text: send({"progress": text})
        self.assessment: Assessment | None = None
        self.load: ScriptLoad | None = None
        self.final_warning: str | None = None

    def describe_host(self) -> Json:
        return describe_host(self.cluster.version, self.data)

    def assess(self, url: str, password: str | None, options: Json, members: dict[str, Json]) -> Json:
        source = Source.from_url(url, password)
        record = Record(
            id=f"hacluster_import_{secrets.token_hex(4)}",
            database=source.database if options["into"] is None else options["into"],
            source=source.description,
            excluded_schemas=options["excluded_schemas"],
            excluded_extensions=options["excluded_extensions"],
        )
        try:
            session = source.connect()
        except SqlError as error:
            error.hints.append("the cluster's primary makes this connection, with the password from PGPASSWORD")
            raise
        self.assessment = Assessment(source, session, Staging(self.cluster, record))
        return dataclasses.asdict(self.assessment.run(members, options["is_replicated"]))

    def copy(self, is_replicated: bool) -> Json:
        """Performs the import that `assess` has checked, and removes its traces if it fails."""
        assert self.assessment is not None
        plan, staging = self.assessment, self.assessment.staging
        self._lock()
        try:
            staging.create(plan.properties)
            writes = plan.session.value(WRITE_COUNT)
            self.progress("waiting for the source's open transactions")
            replication, logged = Replication(plan.source, staging), plan.contents.logged_tables
            start = replication.start(plan.session, logged) if is_replicated else exported_snapshot(plan.source)
            with start as snapshot:
                if is_replicated:
                    staging.record.schema_digest = schema_digest(plan.source, staging, snapshot)
                self._copy_snapshot(plan, snapshot)
                tables, warnings = self._compare_snapshot(plan, snapshot, is_replicated)
                warnings += copy_database_settings(plan.session, staging)
            if is_replicated:
                if not wait_until(replication.has_worker, 15):
                    warnings.append("the subscription has not started yet; see `hacluster import status`")
                return {"tables": tables, "warnings": warnings}
            if plan.session.value(WRITE_COUNT) != writes:
                warnings.append("the source reported writes during the import; the copy has the data as of its start")
            with shielded():
                staging.publish()
        except (AgentError, OSError) as error:
            raise AgentError(str(error), *getattr(error, "hints", []), self._undo_copy(staging)) from None
        with shielded():
            return {"tables": tables, "warnings": warnings + self._finish(staging, None)}

    def _copy_snapshot(self, plan: Assessment, snapshot: str) -> None:
        with plan.session.read_transaction(snapshot):
            if Contents.read(plan.session, plan.record.excluded_schemas) != plan.contents:
                raise AgentError("the source's schema has changed since the checks", "run the command again")
        if any(collation.locales for collation in plan.collations):
            # A new database knows only the locales that were installed when the cluster was created.
            with plan.staging.connect() as target:
                target.query("select pg_import_system_collations('pg_catalog')")
        copy_snapshot(plan.source, plan.staging, snapshot, plan.report.bytes, self.progress)

    def _compare_snapshot(self, plan: Assessment, snapshot: str, is_replicated: bool) -> tuple[list[Json], list[str]]:
        """Returns the compared tables and warnings."""
        rewritten = []
        with plan.staging.connect() as target:
            comparison = Comparison(plan.session, target)
            for number, table in enumerate(plan.contents.tables, 1):
                self.progress(f"comparing {table.name}, table {number} of {plan.report.tables}")
                # One transaction for all tables would keep a lock on each of their indexes.
                with plan.session.read_transaction(snapshot):
                    if is_lost_to_snapshot(plan.session, table):
                        rewritten.append(table.name)
                    else:
                        comparison.compare_table(table)
            with plan.session.read_transaction(snapshot):
                if has_large_objects(plan.session):
                    comparison.compare_large_objects()
        tables, message = comparison.require_equal(), "these tables were truncated or rewritten during the copy"
        if rewritten and not is_replicated:
            raise AgentError(f"{message}: {abbreviate(rewritten)}", "stop the applications, and run the command again")
        return tables, [f"{message}, so they are not compared yet: {abbreviate(rewritten)}"] if rewritten else []

    def _undo_copy(self, staging: Staging) -> str:
        """Removes a failed copy, and returns a description of the resulting state."""
        try:
            with shielded():
                self._remove(staging, force=False)
        except AgentError as error:
            abort = f"hacluster import abort {shlex.quote(staging.record.database)}"
            self.final_warning = f"run `{abort}`, because the cleanup failed: {error}"
            return self.final_warning
        return "the partial copy was removed, and the source is unchanged"

    def check_load(self, database: str, extensions: list[str]) -> None:
        if not DatabaseProperties.read(self.cluster.admin, database):
            raise AgentError(f"the database {database} does not exist yet", "create it with `hacluster apply`")
        available = self.cluster.admin.column("select name from pg_available_extensions")
        if missing := [name for name in extensions if name not in available]:
            hint = "add them to `extensions` in [[postgres.database]], and run `hacluster apply`"
            raise AgentError(f"these extensions are not installed: {abbreviate(missing)}", hint)

    def begin_load(self, database: str, source: str, roles: list[str]) -> None:
        """Creates a staging database for a script. It replaces `database` in `finish_load`."""
        self._lock()
        for unfinished in Staging.all(self.cluster):
            if unfinished.record.is_replacing and unfinished.record.phase == "cleanup":
                unfinished.finish()
            elif unfinished.record.is_replacing:
                unfinished.drop()
        properties = DatabaseProperties.read(self.cluster.admin, database)
        assert properties is not None
        existing = self.cluster.admin.column("select rolname from pg_roles")
        record = Record(f"hacluster_import_{secrets.token_hex(4)}", database, source, [], [], is_replacing=True)
        record.created_roles = [role for role in roles if role not in existing]
        record.connection_limit, record.comment = properties.connection_limit, properties.comment
        staging = Staging(self.cluster, record)
        staging.create(properties)
        self.load = ScriptLoad(staging)

    def write_script(self, piece: str) -> None:
        assert self.load is not None
        self.load.write(piece)

    def finish_load(self) -> Json:
        assert self.load is not None
        staging = self.load.staging
        self.progress("building indexes")
        self.load.end_input()
        wait_until(self.load.has_finished, math.inf)
        self.progress("collecting planner statistics")
        with staging.connect() as target:
            target.query("analyze")
        with shielded():
            staging.publish()
            self.load = None
            return {"warnings": self._finish(staging, None)}

    def clean_up(self, _is_connected: bool) -> str | None:
        if self.load:
            self.load.cancel()
            self._undo_copy(self.load.staging)
        return self.final_warning

    def status(self) -> list[Json]:
        lock = "select count(*) > 0 from pg_locks where locktype = 'advisory' and objid = %s"
        is_busy = self.cluster.admin.value(lock, LOCK_KEY)
        return [self._describe(staging, is_busy) for staging in Staging.all(self.cluster)]

    def _describe(self, staging: Staging, is_busy: bool) -> Json:
        record = staging.record
        status: Json = {"database": record.database, "source": record.source, "phase": record.phase}
        try:
            if record.phase == "replicating":
                replication = self._require_replication(staging)
                with replication.source.connect() as session:
                    status |= replication.lag(session)
                    require_replicated(replication, session, Contents.read(session, record.excluded_schemas))
                # A worker that fails on a change is restarted at once, so one sample is not enough.
                has_worker = replication.has_worker
                if not wait_until(has_worker, 3) or wait_until(lambda: not has_worker(), 1):
                    status["stopped_subscription"] = replication.name
                    raise AgentError("the subscription is not running", "see `hacluster logs postgres`")
            elif not is_busy:
                problem, command = INTERRUPTED_PHASES[record.phase]
                raise AgentError(problem, f"run `hacluster import {command} {shlex.quote(record.database)}`")
        except AgentError as error:
            status["problem"] = "; ".join([str(error), *error.hints])
        return status

    def locate(self, database: str) -> str:
        """Returns the source of an unfinished import."""
        return self._find(database).record.source

    def cutover(self, database: str, is_check: bool) -> Json:
        self._lock()
        staging = self._find(database)
        if is_check and staging.record.phase in ("cutover", "cleanup"):
            raise AgentError(INTERRUPTED_PHASES[staging.record.phase][0], "run the command without --check")
        if staging.record.phase == "cleanup":
            return {"warnings": self._finish(staging, None)}
        replication = self._require_replication(staging)
        if staging.record.phase == "cutover":
            replication.reopen_source()
            staging.enter_phase("replicating")
        replication.set_enabled(True)
        with replication.source.connect() as session:
            cutover = Cutover(replication, session, self.progress)
            cutover.check()
            tables = cutover.comparison.compare(cutover.contents.logged_tables)
            warnings = review_before_cutover(replication.source, session, staging, cutover.contents)
            if is_check:
                cutover.check_unreplicated_changes()
                return {"tables": tables, "warnings": warnings}
            pause = cutover.switch()
            self.final_warning = f"the cutover is complete: the source is closed, and the cluster serves {database}"
            with shielded():
                warnings += self._finish(staging, session)
        return {
            "tables": tables,
            "pause_seconds": pause,
            "reopen": replication.reopen_statement(),
            "warnings": warnings,
        }

    def _finish(self, staging: Staging, source: Session | None) -> list[str]:
        """Cleans up after the database is published. Failures are warnings, because the import has succeeded."""
        warnings = []
        try:
            if not staging.wait_for_replicas(5):
                warnings.append("a replica has not received all data yet; see `hacluster status`")
            if replication := Replication.find(staging):
                warnings += self._release_source(replication, source)
                replication.drop_subscription()
            warnings += staging.finish()
        except AgentError as error:
            command = f"hacluster import cutover {shlex.quote(staging.record.database)}"
            warnings.append(f"run `{command}` to finish the cleanup, which failed: {error}")
        return warnings

    def _release_source(self, replication: Replication, source: Session | None) -> list[str]:
        try:
            if source:
                replication.clean_source(source)
                return []
            with replication.connect_for_maintenance() as session:
                replication.drop_slots(session)
            return [f"the closed source database may still contain the unused publication {replication.name}"]
        except AgentError as error:
            return [f"{error}; run this on the source: {replication.manual_cleanup()}"]

    def abort(self, database: str, force: bool) -> Json:
        self._lock()
        staging = self._find(database)
        if staging.record.phase == "cleanup":
            hint = f"finish the cleanup with `hacluster import cutover {shlex.quote(database)}`"
            raise AgentError(f"cannot abort the import: the cluster already serves {database}", hint)
        with shielded():
            return {"warnings": self._remove(staging, force)}

    def _remove(self, staging: Staging, force: bool) -> list[str]:
        warnings = []
        if replication := Replication.find(staging):
            try:
                if staging.record.phase == "cutover":
                    replication.reopen_source()
                with replication.source.connect() as session:
                    replication.set_enabled(False)
                    replication.clean_source(session)
            except AgentError as error:
                if not force:
                    error.hints.append("try again when the source is available, or pass --force if it is gone")
                    raise
                warnings.append(f"if the source still exists, run this there: {replication.manual_cleanup()}")
            replication.drop_subscription()
        staging.drop()
        return warnings

    def _lock(self) -> None:
        """Waits for an agent that is still cleaning up after its operator has lost the connection."""
        if not wait_until(lambda: self.cluster.admin.value("select pg_try_advisory_lock(%s)", LOCK_KEY), 60):
            raise AgentError("another import command is still running", "see `hacluster import status`")

    def _find(self, database: str) -> Staging:
        for staging in Staging.all(self.cluster):
            if staging.record.database == database:
                return staging
        raise AgentError(f"there is no unfinished import into {database}", "see `hacluster import status`")

    def _require_replication(self, staging: Staging) -> Replication:
        replication = Replication.find(staging)
        if not replication or staging.record.phase == "copying":
            hint = f"run `hacluster import abort {shlex.quote(staging.record.database)}`, and import again"
            raise AgentError("the import is not replicating", hint)
        return replication


def main(fields: Json) -> None:
    requests = Requests(fields)
    serve(requests, requests.clean_up)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
