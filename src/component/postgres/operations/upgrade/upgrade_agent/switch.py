"""The switch on the primary: the spare server takes over the port and the leader lock of the live one.

The VIP stays on the host, so the clients of paused pools keep their connections.
"""

import contextlib
import os
import shlex
import signal
from pathlib import Path

from agent.instance import SOCKETS
from agent.patroni import Patroni
from agent.server import stop_unit
from host_agent.process import AgentError, as_postgres, execute, run, wait_until
from import_agent.catalog import abbreviate
from import_agent.cutover import PAUSE_STEP_SECONDS
from import_agent.database import SqlError, identifier, literal
from import_agent.transfer import copy_sequences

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
PASSWORDS = "select rolname, rolpassword from pg_authid"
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
            self.live.write("pg_hba.conf", rules)
            if pid := self.live.pid:
                os.kill(pid, signal.SIGHUP)
            run(["systemctl", "start", "patroni"])
        if not wait_until(lambda: accepts_clients(self.live), START_SECONDS, 0.03):
            raise AgentError(f"PostgreSQL {self.spare.version} did not start", "see `hacluster logs postgres`")

    def _disconnect_clients(self) -> None:
        admin = self.live.admin
        sessions = [admin, *(database.source for database in self.link.databases)]
        own = [session.connection.get_backend_pid() for session in sessions]
        self.live.write("pg_hba.conf", "local all all reject\nhost all all all reject\n")
        admin.query("select pg_reload_conf()")

        def is_alone() -> bool:
            starting = admin.value(STARTING_CLIENTS)
            return not admin.query(DISCONNECT_CLIENTS, own) and not starting

        is_closed = wait_until(lambda: not accepts_clients(self.live), PAUSE_STEP_SECONDS, 0.01)
        if not (is_closed and wait_until(is_alone, PAUSE_STEP_SECONDS, 0.01)):
            raise AgentError(f"the clients did not disconnect within {PAUSE_STEP_SECONDS} s")
        if prepared := admin.column("select gid from pg_prepared_xacts"):
            raise AgentError(f"there are prepared transactions: {abbreviate(prepared)}", "commit or roll them back")

    def _drain(self) -> None:
        """Makes the spare server equal to the live one, and records its later changes for the way back."""
        if not wait_until(self._copy_last_changes, PAUSE_STEP_SECONDS, 0):
            raise AgentError("a background worker keeps writing", "stop its jobs, and run the command again")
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
            if not database.catch_up(database.source, PAUSE_STEP_SECONDS):
                raise AgentError(f"the last changes did not arrive within {PAUSE_STEP_SECONDS} s", database.worker_hint)
        self.link.require_unchanged(self.definitions)
        for database in self.link.databases:
            copy_sequences(database.source, targets[database.database], database.contents.sequences)
        copied: dict[str, str | None] = dict(self.spare.admin.query(PASSWORDS))
        for role, verifier in admin.query(PASSWORDS):
            if copied.get(role, verifier) != verifier:
                password = literal(verifier) if verifier else "null"
                self.spare.admin.query(f"alter role {identifier(role)} password {password}")
        # Each `catch_up` is one transaction.
        return bool(admin.value(NEXT_TRANSACTION) == first + len(self.link.replicated))

    def _stop_servers(self) -> None:
        # A clean shutdown would wait for the archiver. The spare server has every commit, and all WAL is on disk.
        if pid := self.live.pid:
            os.kill(pid, signal.SIGQUIT)
        stop_unit(UNIT)
        if not wait_until(lambda: self.live.pid is None, PAUSE_STEP_SECONDS, 0.01):
            raise AgentError(f"PostgreSQL {self.live.version} did not stop")


def accepts_clients(server: Server) -> bool:
    with contextlib.suppress(SqlError), server.connect("postgres"):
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
