"""Makes the spare data directory on the primary: a physical copy, recovered to a known LSN and upgraded in place."""

import re
from pathlib import Path

from psycopg2.extensions import make_dsn

from hacluster_node.common import sync_directory
from hacluster_node.host_agent.process import AgentError, Json, Progress, as_postgres, run, wait_until
from hacluster_node.pgbackrest.copies import make_directory, remove_tree
from hacluster_node.pgbackrest.instance import SOCKETS
from hacluster_node.pgbackrest.server import stop_unit

from .link import COPY_SLOT, Link
from .server import FOREVER, PASSIVE_SETTINGS, UNIT, Server, spare_log
from .state import WORK


def work_directory(spare: Path) -> Path:
    return spare.parent / ".hacluster-upgrade"


def replication_conninfo(login: Json, **server: str) -> str:
    """Returns a connection string with the login of Patroni's replication user. The password is in a file."""
    escaped = login["password"].replace("\\", "\\\\").replace(":", "\\:")
    directory = WORK / "private"
    if not directory.exists():
        make_directory(directory)
    with as_postgres():
        (directory / "pgpass").touch(0o600)
        (directory / "pgpass").write_text(f"*:*:*:*:{escaped}\n")
    options = {key: value for key, value in login.items() if key.startswith("ssl")}
    return make_dsn(user=login["username"], passfile=str(directory / "pgpass"), connect_timeout=10, **options, **server)


def base_backup(server: Server, conninfo: str, slot: str) -> None:
    options = ["--no-password", "--checkpoint=fast", "--no-manifest", f"--slot={slot}", f"--dbname={conninfo}"]
    run([server.program("pg_basebackup"), *options, f"--pgdata={server.data}"], postgres=True, timeout=FOREVER)


def convert(link: Link, login: Json, script: str, progress: Progress) -> str:
    """Fills the subscriber's data directory, and returns the LSN from which it lacks the publisher's commits."""
    live, spare = link.publisher, link.subscriber
    work = work_directory(spare.data)
    remove_tree(work)
    make_directory(work)
    copy = Server(spare.port, live.version, work / "old")
    conninfo = replication_conninfo(login, host=SOCKETS, port=str(live.port))

    progress("copying the data")
    live.admin.query("select pg_create_physical_replication_slot(%s, true)", COPY_SLOT)
    base_backup(copy, conninfo, COPY_SLOT)
    # The slots are created after the copy, so that they do not hold back vacuum during it.
    progress("waiting for open transactions")
    for database in link.replicated:
        database.create_slot()
    start = str(live.admin.value("select pg_current_wal_insert_lsn()"))
    live.admin.query("select pg_logical_emit_message(true, 'hacluster', '')")

    progress("replaying WAL")
    recover(copy, start, conninfo)
    live.admin.query("select pg_drop_replication_slot(%s)", COPY_SLOT)
    progress("running pg_upgrade")
    arguments = ["link", str(copy.data), copy.program(""), str(work), spare.program("")]
    run(["sh", "-c", f'{script}\nupgrade_convert "$@"', "sh", *arguments], timeout=FOREVER)
    with as_postgres():
        (work / "data/postgresql.conf").rename(work / "data/postgresql.base.conf")
    (work / "data").rename(spare.data)
    sync_directory(spare.data.parent)
    remove_tree(work)
    spare.copy_configuration(live)
    return start


def recover(copy: Server, end: str, conninfo: str) -> None:
    """Replays exactly the records that begin before `end`. Logical decoding from `end` sends all other commits."""
    # pg_upgrade starts the copy too, so these settings must be in its files.
    passive = PASSIVE_SETTINGS | {"max_logical_replication_workers": "0"}
    copy.write("postgresql.auto.conf", "".join(f"{name} = '{value}'\n" for name, value in passive.items()))
    # Patroni writes empty recovery targets, which PostgreSQL counts as a second target.
    copy.write("postgresql.conf", re.sub(r"(?m)^recovery_target.*\n", "", copy.read("postgresql.conf")))
    copy.write("standby.signal", "")
    target = {"recovery_target_lsn": end, "recovery_target_inclusive": "off", "recovery_target_action": "promote"}
    source = {"primary_conninfo": conninfo, "primary_slot_name": COPY_SLOT, "recovery_target_timeline": "current"}
    copy.start_as_spare(target | source | {"listen_addresses": ""})

    def is_promoted() -> bool:
        if "has already been removed" in (log := spare_log()):
            raise AgentError(f"the copy cannot catch up:\n{log}", "raise max_slot_wal_keep_size")
        return not copy.admin.value("select pg_is_in_recovery()")

    if not wait_until(is_promoted, FOREVER, 0.5):
        raise AgentError(f"the copy did not catch up:\n{spare_log()}")
    stop_unit(UNIT)
