"""The switch on the primary: the spare server takes over the port and the leader lock of the live one.

The VIP stays on the host, so the clients of paused pools keep their connections.
"""

import contextlib
import os
import shlex
import signal
import time
from collections.abc import Callable
from pathlib import Path

from hacluster_node.host_agent.process import AgentError, as_postgres, execute, run, wait_until
from hacluster_node.import_agent.catalog import abbreviate
from hacluster_node.import_agent.database import SqlError
from hacluster_node.import_agent.transfer import copy_sequences
from hacluster_node.pgbackrest.instance import SOCKETS
from hacluster_node.pgbackrest.patroni import Patroni

from .link import Link
from .server import UNIT, Server

DROP_IN = Path("/run/systemd/system/patroni.service.d/upgrade.conf")
# Permits one start of PostgreSQL as a primary.
START_PERMIT = Path(SOCKETS, ".upgraded")
# keepalived's check passes for some seconds after this file was written.
VIP_HOLD = Path("/run/hacluster/upgrading")
VIP_CHECK = Path("/usr/local/libexec/hacluster/pg-primary")
DISCONNECT_CLIENTS = """
select pg_terminate_backend(pid) from pg_stat_activity where backend_type = 'client backend' and pid <> all(%s)
"""
# A client that is still logging in holds this lock before it appears in pg_stat_activity.
STARTING_CLIENTS = "select count(*) from pg_locks where locktype = 'object' and classid = 'pg_database'::regclass"
NEXT_TRANSACTION = "select txid_snapshot_xmax(txid_current_snapshot())"
# The time from Patroni's end until the decision. Its watchdog can fire after 10 s, and its lock expires later.
SWITCH_SECONDS = 7
START_SECONDS = 60


class Switch:
    def __init__(self, link: Link, patroni: Patroni, definitions: dict[str, str]) -> None:
        """Does all the work that need not wait for the pause."""
        self.link, self.patroni, self.definitions = link, patroni, definitions
        self.live, self.spare = link.publisher, link.subscriber
        self.reverse = Link(self.spare, self.live)
        for database in self.reverse.replicated:
            database.publish()
        self.spare.copy_configuration(self.live)
        self.system_id = str(self.spare.system_id)
        self.deadline, self.next_transaction = 0.0, 0
        self._start_postgres_before_patroni()

    def _start_postgres_before_patroni(self) -> None:
        """Patroni needs seconds to load, and would start the data as a standby and then promote it."""
        start = shlex.join([self.spare.program("pg_ctl"), "start", "--silent", "-D", str(self.spare.data)])
        script = f"rm {START_PERMIT} && {start}; exec /usr/bin/patroni /etc/patroni/config.yml"
        quoted = script.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$")
        DROP_IN.parent.mkdir(parents=True, exist_ok=True)
        DROP_IN.write_text(f'[Service]\nExecStart=\nExecStart=/bin/sh -c "{quoted}"\n')
        run(["systemctl", "daemon-reload"])

    def run(self) -> None:
        """Returns when the spare server accepts clients. After a failure, Patroni runs the version that etcd names."""
        VIP_HOLD.write_text(Path("/proc/uptime").read_text())
        VIP_HOLD.chmod(0o644)
        rules = self.live.read("pg_hba.conf")
        self.deadline = time.monotonic() + SWITCH_SECONDS
        try:
            # A clean stop would stop PostgreSQL and release the leader lock.
            run(["systemctl", "kill", "--kill-who=main", "--signal=KILL", "patroni"])
            run(["systemctl", "stop", "patroni"])
            self._disconnect_clients()
            self._drain()
            self._stop_servers()
            self.patroni.use_data(self.spare.data, self.spare.version)
            self.patroni.replace_system_id(self.system_id)
            with as_postgres():
                START_PERMIT.touch()
        except (AgentError, OSError):
            with contextlib.suppress(AgentError):
                if self.patroni.system_id() != self.system_id:
                    self.patroni.use_data(self.live.data, self.live.version)
            raise
        finally:
            # If another member has taken over, the server must stay closed until Patroni has demoted it.
            if not (self.live.pid and self.patroni.has_other_leader()):
                self.live.write("pg_hba.conf", rules)
                if pid := self.live.pid:
                    os.kill(pid, signal.SIGHUP)
            run(["systemctl", "start", "patroni"])
        if not wait_until(lambda: accepts_clients(self.live), START_SECONDS, 0.03):
            raise AgentError(f"PostgreSQL {self.spare.version} did not start", "see `hacluster logs postgres`")

    def _wait(self, condition: Callable[[], bool], problem: str, *hints: str) -> None:
        if not wait_until(condition, self._seconds_left(), 0.01) or self._seconds_left() < 0:
            raise AgentError(f"the switch was abandoned after {SWITCH_SECONDS} s: {problem}", *hints)

    def _seconds_left(self) -> float:
        return self.deadline - time.monotonic()

    def _disconnect_clients(self) -> None:
        admin = self.live.admin
        sessions = [admin, *(database.source for database in self.link.databases)]
        own = [session.connection.get_backend_pid() for session in sessions]
        self.live.write("pg_hba.conf", "local all all reject\nhost all all all reject\n")
        admin.query("select pg_reload_conf()")

        def is_alone() -> bool:
            starting = admin.value(STARTING_CLIENTS)
            return not admin.query(DISCONNECT_CLIENTS, own) and not starting

        self._wait(lambda: not accepts_clients(self.live), "the server still accepts clients")
        self._wait(is_alone, "the clients did not disconnect")
        if prepared := admin.column("select gid from pg_prepared_xacts"):
            raise AgentError(f"there are prepared transactions: {abbreviate(prepared)}", "commit or roll them back")

    def _drain(self) -> None:
        """Makes the spare server equal to the live one, and records its later changes for the way back."""
        self._wait(self._copy_last_changes, "a background worker keeps writing, or the schema is very large")
        for database in self.reverse.replicated:
            forward = next(link for link in self.link.replicated if link.database == database.database)
            database.source.query(f"alter subscription {forward.name} disable")
        for database in self.reverse.replicated:
            database.create_slot()
        # Completes the last segment for the archive.
        self.live.admin.query("select pg_switch_wal()")

    def _copy_last_changes(self) -> bool:
        """Returns whether nothing else has written in the meantime."""
        admin, targets = self.live.admin, {link.database: link.source for link in self.reverse.databases}
        first = admin.value(NEXT_TRANSACTION)
        for database in self.link.replicated:
            if not database.catch_up(database.source, self._seconds_left()):
                raise AgentError(f"the last changes did not arrive within {SWITCH_SECONDS} s", database.worker_hint)
        self.link.require_unchanged(self.definitions)
        for database in self.link.databases:
            copy_sequences(database.source, targets[database.database], database.contents.sequences)
        self.link.copy_passwords()
        # Each `catch_up` is one transaction.
        self.next_transaction = admin.value(NEXT_TRANSACTION)
        return bool(self.next_transaction == first + len(self.link.replicated))

    def _stop_servers(self) -> None:
        # The spare server stops first, so that the live one still runs if that takes too long.
        run(["systemctl", "stop", "--no-block", UNIT])
        self._wait(lambda: self.spare.pid is None, f"PostgreSQL {self.spare.version} did not stop")
        if self.live.admin.value(NEXT_TRANSACTION) != self.next_transaction:
            raise AgentError("a background worker has written during the switch")
        # A clean shutdown would wait for the archiver. The spare server has every commit, and all WAL is on disk.
        if pid := self.live.pid:
            os.kill(pid, signal.SIGQUIT)
        self._wait(lambda: self.live.pid is None, f"PostgreSQL {self.live.version} did not stop")


def accepts_clients(server: Server) -> bool:
    """The port may already belong to the other version, so the connection uses no setting of a particular version."""
    with contextlib.suppress(SqlError), as_postgres(), server.connect_with_defaults():
        return True
    return False


def is_vip_held() -> bool:
    """Returns whether keepalived keeps the VIP while Patroni restarts. The check of an earlier release does not."""
    return VIP_CHECK.exists() and str(VIP_HOLD) in VIP_CHECK.read_text()


def remove_drop_in() -> None:
    START_PERMIT.unlink(missing_ok=True)
    if DROP_IN.exists():
        DROP_IN.unlink()
        execute(["systemctl", "daemon-reload"])
