"""Runs a migration, and cancels its lock request before queries have queued for a second.

usage: hacluster-guard-migration LOGIN_FILE SECONDS COMMAND...

The command gets standard input, and the remaining seconds in place of the argument SECONDS. It runs again once the lock
is free, but only if the canceled statement was in a transaction block, whose other statements were rolled back too.
"""

import json
import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import psycopg2

POLL_SECONDS = 0.1
# Another attempt needs at least this much time.
MIN_ATTEMPT_SECONDS = 30
# The migration has the application's login, so its sessions are the new ones with a lock that blocks writes.
# CREATE INDEX CONCURRENTLY has none.
BLOCKED_MIGRATIONS = """select a.pid, own.relation::regclass::text from pg_stat_activity a join pg_locks own using (pid)
where usename = session_user and datname = current_database() and wait_event_type = 'Lock'
    and backend_start > now() - make_interval(secs => %(age)s) and own.waitstart < now() - interval '100 ms'
    and exists (select from pg_locks where pid = a.pid and locktype = 'relation'
                and mode in ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'))
    and exists (select from pg_locks queued join pg_stat_activity client using (pid) where client.usesysid is not null
                and waitstart < now() - interval '400 ms' and a.pid = any(pg_blocking_pids(queued.pid)))"""
BLOCKERS = r"""select distinct virtualtransaction, usesysid is null,
    concat_ws(', ', 'process ' || pid, 'user ' || usename, 'application ' || nullif(application_name, ''),
        state || ' for ' || date_trunc('second', now() - xact_start), regexp_replace(left(query, 80), '\s+', ' ', 'g'))
from pg_stat_activity join pg_locks using (pid) where pid = any(pg_blocking_pids(%(pid)s))"""
# The session's next state shows whether it was in a transaction block. If it disconnects first, the start times do,
# except with the extended protocol. The drivers that use that protocol for DDL take far longer to disconnect.
CANCEL = """do $$ declare before record; after record; begin
    select * into before from pg_stat_get_activity(%(pid)s);
    perform pg_cancel_backend(%(pid)s);
    loop
        perform pg_stat_clear_snapshot();
        select * into after from pg_stat_get_activity(%(pid)s);
        exit when (after.state, after.query_start) is distinct from ('active', before.query_start)
            or clock_timestamp() > now() + '1 s';
    end loop;
    perform set_config('hacluster.is_atomic', coalesce(
        after.state ~ 'aborted' or after.query ~* '^rollback', before.xact_start < before.query_start)::text, false);
end $$; select current_setting('hacluster.is_atomic') = 'true'"""
OPEN_TRANSACTIONS = "select 1 from pg_locks where virtualtransaction = any(%(transactions)s)"
TIMEOUTS: dict[str, Any] = {"connect_timeout": 3, "tcp_user_timeout": 9000}
SESSION = "-c role=none -c statement_timeout=5s -c lock_timeout=0 -c default_transaction_read_only=off"


class Cancellation(NamedTuple):
    is_atomic: bool
    table: str | None
    # The virtual transaction ID of each blocker, whether it is autovacuum, and its description.
    blockers: list[tuple[str, bool, str]]

    def __str__(self) -> str:
        holders = "; ".join(description for *_, description in self.blockers) or "a prepared transaction"
        return f"queries queued behind the migration, which waited for {self.table or 'a lock'} because of {holders}"


def in_memory(content: bytes) -> str:
    """Returns the path of a file that exists until this process ends."""
    descriptor = os.memfd_create("migration")
    os.write(descriptor, content)
    return f"/proc/self/fd/{descriptor}"


class Database:
    def __init__(self, url: str, ca: str) -> None:
        self.login = {"dsn": url, "sslrootcert": in_memory(ca.encode()), "options": SESSION}
        self.connection: psycopg2.extensions.connection | None = None
        self.error = ""

    def query(self, statement: str, **parameters: Any) -> list[Any]:
        """Returns no rows after an error, which the migration meets and reports too."""
        try:
            if not self.connection or self.connection.closed:
                self.connection = psycopg2.connect(psycopg2.extensions.make_dsn(**self.login), **TIMEOUTS)
                self.connection.autocommit = True
            cursor = self.connection.cursor()
            cursor.execute(statement, parameters or None)
            return cursor.fetchall() if cursor.description else []
        except psycopg2.Error as error:
            if self.error != (message := " ".join(str(error).split())):
                print(f"cannot watch the locks of the migration: {message}", flush=True)
            self.error = message
            return []

    def cancel_blocked(self, age: float) -> list[Cancellation]:
        cancellations = []
        for pid, table in self.query(BLOCKED_MIGRATIONS, age=age):
            blockers = self.query(BLOCKERS, pid=pid)
            cancellations.append(Cancellation(self.query(CANCEL, pid=pid) == [(True,)], table, blockers))
        return cancellations

    def await_blockers(self, canceled: Cancellation, deadline: float) -> None:
        # Autovacuum yields to a request that has waited for a second. This request blocks no query.
        if canceled.table and any(is_autovacuum for _, is_autovacuum, _ in canceled.blockers):
            self.query(f"select; lock table only {canceled.table} in share update exclusive mode")
        transactions = [transaction for transaction, *_ in canceled.blockers]
        while time.monotonic() < deadline and self.query(OPEN_TRANSACTIONS, transactions=transactions):
            time.sleep(POLL_SECONDS)


def run_guarded(command: list[str], input_path: str, database: Database) -> tuple[int, list[Cancellation]]:
    started, cancellations = time.monotonic(), []
    with Path(input_path).open() as stdin, subprocess.Popen(command, stdin=stdin) as migration:
        while migration.poll() is None:
            cancellations += database.cancel_blocked(time.monotonic() - started)
            with suppress(subprocess.TimeoutExpired):
                migration.wait(POLL_SECONDS)
    return migration.returncode, cancellations


def main(login_file: str, seconds: str, *command: str) -> int | str:
    database, end = Database(**json.loads(Path(login_file).read_text())), time.monotonic() + int(seconds)
    input_path = in_memory(sys.stdin.buffer.read())
    while True:
        arguments = [f"{end - time.monotonic():.0f}" if word == "SECONDS" else word for word in command]
        status, cancellations = run_guarded(arguments, input_path, database)
        if not status or not cancellations:
            return status
        last = cancellations[-1]
        if not all(one.is_atomic for one in cancellations):
            return f"{last}. It was canceled outside a transaction block, so check its effects before you repeat it"
        print(f"{last}. It runs again when that transaction has ended", flush=True)
        database.await_blockers(last, end - MIN_ATTEMPT_SECONDS)
        if time.monotonic() >= end - MIN_ATTEMPT_SECONDS:
            return f"{last}. It was rolled back; end that transaction, and repeat the release"


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
