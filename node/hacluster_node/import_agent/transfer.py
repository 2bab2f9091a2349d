"""Copies the schema, rows and sequences of the source into the staging database."""

import contextlib
import hashlib
import subprocess
import tempfile

from hacluster_node.host_agent.process import AgentError, Progress, run, sleep

from .catalog import Relation
from .database import Session, identifier, literal
from .servers import Source
from .staging import Staging

PROGRESS = """
select concat_ws(', ', 'copied ' || pg_size_pretty(pg_database_size(current_database()) - %s)
        || ' of about ' || pg_size_pretty(%s::bigint),
    (select 'loading ' || min(relid::regclass::text) from pg_stat_progress_copy where datname = current_database()),
    (select 'indexing ' || min(relid::regclass::text) from pg_stat_progress_create_index
        where datname = current_database()))
"""


def dump_command(source: Source, staging: Staging, snapshot: str | None) -> list[str]:
    return [
        staging.cluster.program("pg_dump"),
        *("--no-password", "--no-publications", "--no-subscriptions", "--lock-wait-timeout=60s"),
        *(f"--exclude-schema={identifier(name)}" for name in staging.record.excluded_schemas),
        *(f"--exclude-extension={identifier(name)}" for name in staging.record.excluded_extensions),
        *([f"--snapshot={snapshot}"] if snapshot else []),
        f"--dbname={source.command_line_conninfo}",
    ]


def schema_digest(source: Source, staging: Staging, snapshot: str | None = None) -> str:
    """Returns a hash of the source's schema, without the parts of a dump that vary between runs."""
    dump = run([*dump_command(source, staging, snapshot), "--schema-only"], timeout=3600)
    varying = ("-- Dumped ", "\\restrict ", "\\unrestrict ")
    lines = [line for line in dump.splitlines() if line and not line.startswith(varying)]
    return hashlib.sha256("\n".join(lines).encode()).hexdigest()


def copy_snapshot(source: Source, staging: Staging, snapshot: str, size: int, progress: Progress) -> None:
    """Pipes pg_dump into pg_restore, so that the dump needs no disk space."""
    dump = [*dump_command(source, staging, snapshot), "--format=custom", "--compress=0"]
    restore = [staging.cluster.program("pg_restore"), "--exit-on-error", "--no-tablespaces"]
    restore.append(f"--dbname={staging.cluster.conninfo(staging.name)}")
    with staging.connect() as target, tempfile.TemporaryFile() as errors, contextlib.ExitStack() as stack:
        empty_size = target.value("select pg_database_size(current_database())")
        reader = stack.enter_context(
            subprocess.Popen(dump, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors)
        )
        stack.callback(reader.kill)
        writer = stack.enter_context(subprocess.Popen(restore, stdin=reader.stdout, stdout=errors, stderr=errors))
        stack.callback(writer.kill)
        assert reader.stdout is not None
        reader.stdout.close()
        while writer.poll() is None or (writer.returncode == 0 and reader.poll() is None):
            progress(target.value(PROGRESS, empty_size, size))
            sleep(0.5)
        if writer.returncode or reader.returncode:
            errors.seek(0)
            # The quoted statement is left out, because a user mapping contains a password.
            output = errors.read().decode(errors="replace").partition("Command was:")[0]
            raise AgentError(f"cannot copy the database: {output.strip()[-2000:]}")
        progress("collecting planner statistics")
        target.query("analyze")


def copy_sequences(source: Session, target: Session, sequences: list[Relation]) -> None:
    # Batches save round trips while writes are paused.
    for start in range(0, len(sequences), 200):
        reads = (
            f"select {literal(sequence.name)}, last_value, is_called from {sequence.name}"
            for sequence in sequences[start : start + 200]
        )
        states = source.query(" union all ".join(reads))
        target.query(";".join(f"select setval({literal(name)}, {last}, {called})" for name, last, called in states))
