"""The requests of `branch create` and `app deploy --check`, in addition to those of the recovery agent."""

import os
import secrets
import tempfile
import time
from contextlib import closing
from datetime import datetime

import psycopg2

from hacluster_node.host_agent.process import POSTGRES, AgentError, Json, Progress, run
from hacluster_node.pgbackrest.export import MaskedExport, literal
from hacluster_node.pgbackrest.instance import SESSION_OPTIONS, Instance
from hacluster_node.pgbackrest.restore import Restore
from hacluster_node.postgres.client import psql_command, query
from hacluster_node.postgres.scram import scram_verifier
from hacluster_node.postgres.wal import parse_forks, parse_lsn
from hacluster_node.postgres.wal_source import WalSource

from .member import Member
from .schema_watch import SchemaWatch
from .server import BUSY_RETRY, BranchServer, hba_name
from .slots import Slot, node_lock
from .snapshots import Snapshot

OWNERS = """select datname, rolname from pg_database join pg_roles owner on owner.oid = datdba
where not rolsuper and datname = any(%(names)s) order by 1"""
CLEAR_PASSWORDS = r"select format('alter role %I password null', rolname) from pg_authid where rolpassword <> '' \gexec"
# PostgreSQL does not drop a database that has a subscription.
DROP_DATABASES = r"""delete from pg_subscription;
select format('alter database %I is_template false', datname), format('drop database %I (force)', datname)
from pg_database where datname not in ('postgres', 'template0', 'template1') \gexec"""


class BranchAgent(Restore):
    def __init__(self, instance: Instance, progress: Progress) -> None:
        super().__init__(instance, progress)
        self.member = Member(instance)
        self.exports: list[MaskedExport] = []
        self.watch: SchemaWatch | None = None

    def inspect(self) -> Json:
        """A member that does not run has no position."""
        try:
            position = self.position()
        except (psycopg2.Error, OSError):
            position = None
        names = [name for slot in Slot.in_use() if (name := slot.record().get("name"))]
        return super().inspect() | {"position": position, "has_snapshots": bool(Snapshot.all()), "branches": names}

    def position(self) -> int:
        return self.member.wal().end

    def _branch(self) -> BranchServer:
        assert isinstance(self.server, BranchServer)
        return self.server

    def _allocate(self, name: str, seconds: int, wal: WalSource | None = None) -> bool:
        """Takes the base copy if it follows `wal`, and otherwise an empty slot. Returns whether it is the base copy."""
        expires = int(time.time()) + seconds
        with node_lock():
            records = {slot: slot.record() for slot in Slot.in_use()}
            if name in [record.get("name") for record in records.values()]:
                raise AgentError(f"the branch {name} exists", f"delete it with `hacluster branch delete {name}`")
            wanted = {
                "name": None,
                "is_ready": True,
                "system_id": wal and wal.system_id,
                "timeline": wal and wal.timeline,
            }
            base = next((slot for slot, record in records.items() if wanted.items() <= record.items()), None)
            slot = base or Slot.allocate(name, expires)
            slot.update(name=name, expires=expires, is_ready=False)
        self.member.instance = self.archive.instance
        self.server = BranchServer(slot, self.member, self.progress)
        return base is not None

    def branch_now(self, name: str, seconds: int, position: int) -> str:
        """Makes a branch with all commits up to the primary's position. Returns "base", "snapshot" or "backup"."""
        wal = self.member.wal(position)
        if self._allocate(name, seconds, wal):
            source = "base"
            self._branch().set_retry(BUSY_RETRY)
        else:
            source = self._branch().start_standby(wal, wal.end, {})
        self._branch().catch_up(wal, wal.end)
        self._branch().promote_standby()
        return source

    def branch_at(self, name: str, seconds: int, history: Json, plan: Json) -> str:
        """Makes a branch by a recovery plan. A later snapshot from before the target replaces the plan's backup."""
        target, timeline = plan["target"], history["timeline"]
        ends = dict([*parse_forks(history["text"]), (timeline, 1 << 64)])

        def is_suitable(snapshot: Snapshot) -> bool:
            is_early = snapshot.position > history["backup_end"] and (
                snapshot.time <= datetime.fromisoformat(target["value"]).timestamp()
                if target["setting"] == "recovery_target_time"
                else target["setting"] == "recovery_target_lsn" and snapshot.position <= parse_lsn(target["value"])
            )
            is_own = snapshot.system_id == self.archive.info["databases"][-1]["system_id"]
            return is_early and is_own and snapshot.position <= ends.get(snapshot.timeline, -1)

        self._allocate(name, seconds)
        server, followed = self._branch(), str(plan["timeline"])
        if has_snapshot := server.copy_snapshot(is_suitable):
            followed = str(timeline)
        else:
            server.copy_backup(self.archive, plan["backup"], followed)
        server.recover(followed, target, plan["end_of_archive"])
        return "snapshot" if has_snapshot else "backup"

    def plan_masking(self, database: str, rules: dict[str, str]) -> Json:
        password = self.member.config["postgresql"]["authentication"]["replication"]["password"]
        self.exports.append(MaskedExport(self._branch(), database, password))
        return self.exports[-1].plan(rules)

    def _replace_with_masked_databases(self) -> None:
        """Loads the masked data into new databases, so that no old row version or statistic has an original value."""
        server = self._branch()
        with tempfile.NamedTemporaryFile(dir=server.work) as script:
            for export in self.exports:
                self.progress(f"masking {export.database}")
                script.writelines(export.script("--create"))
            script.flush()
            server.query(DROP_DATABASES, 3600)
            psql = [*psql_command(server.instance.program("psql"), server.slot.port), "-h", str(server.scratch)]
            os.chown(script.fileno(), POSTGRES.pw_uid, -1)
            run(
                [*psql, "-o", "/dev/null", "-f", script.name],
                postgres=True,
                env={"PGOPTIONS": SESSION_OPTIONS},
                timeout=86400,
            )

    def serve_branch(self, databases: list[str], description: str, script: str) -> Json:
        """Leaves the branch running, with a new password for the owner of each database and none for other roles."""
        server = self._branch()
        if self.exports:
            self._replace_with_masked_databases()
        with closing(server.connect()) as session:
            owners = query(session, OWNERS, names=databases)
        passwords = {owner: secrets.token_hex(16) for _, owner in owners}
        logins = "".join(
            f"\nalter role {hba_name(owner)} login password {literal(scram_verifier(password))} valid until 'infinity';"
            for owner, password in passwords.items()
        )
        server.query(CLEAR_PASSWORDS + logins)
        server.admit(",".join(hba_name(export.database) for export in self.exports) or "all")
        server.slot.update(is_ready=True, server=server.pid, description=description, is_masked=bool(self.exports))
        server.detach()
        self.server = None
        return {
            "branch": server.slot.record(),
            "logins": [{"database": name, "user": owner, "password": passwords[owner]} for name, owner in owners],
            "script": server.write_dump_script(server.slot.port, script, str(server.scratch)),
        }

    def watch_migration(self, database: str) -> str:
        """Opens the branch with production's passwords until this session ends, and returns its address."""
        server = self._branch()
        self.watch = SchemaWatch(server.connect(database))
        server.admit(hba_name(database))
        return f"{self.member.address}:{server.slot.port}"

    def migration_report(self) -> list[Json]:
        assert self.watch is not None
        return self.watch.report()
