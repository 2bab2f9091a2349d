#!/usr/bin/python3 -I
"""Managed by hacluster. Prepares a promotion. Exit status 3 means that another member should be promoted instead.

PostgreSQL takes the next timeline for which it has no history file. If a new primary dies before the replicas have its
file, its successor would take the same number. Each promotion therefore reserves its number in etcd, and writes a
placeholder history file for every reserved number that it has not seen.

If `patroni-fence` has released the leader lock, the former primary may still run. The promotion then waits until no
synchronous standby can confirm that primary's commits, and requires that none has more WAL than this member.

With the argument `clean-up`, only removes the placeholders of a promotion that did not happen.
"""

# {% include "python/embed_hacluster_clients.j2" %}

import json
import os
import re
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from hacluster_clients import (
    FENCED_KEY,
    PATRONI_CA,
    PATRONI_DIRECTORY,
    EtcdKey,
    PatroniKeys,
    patroni_config,
    request_patroni,
    verifying_tls,
    voters_of,
)
from hacluster_node import Failure, Json, attempts, execute, write_durably

PLACEHOLDER = "# reserved by another promotion\n"
DECLINED = Path("/run/postgresql/.promotion-declined")
SWITCHOVER = Path("/run/hacluster/switchover")
KEEPALIVED = Path("/etc/keepalived")
DETACH_SECONDS = 5
# pg_stat_wal_receiver omits a process that is still connecting.
FOLLOWS = """select 'host=' || %(address)s = any(string_to_array(current_setting('primary_conninfo'), ' '))
    and not exists (select from pg_stat_activity left join pg_stat_wal_receiver using (pid)
                    where backend_type = 'walreceiver' and sender_host is distinct from %(address)s)
    and pg_is_in_recovery() and pg_last_wal_receive_lsn() is not null"""
POSITION = "select greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'"


def histories(wal: Path) -> list[Path]:
    return sorted(wal.glob("[0-9A-F]" * 8 + ".history"))


def reserve(keys: PatroniKeys, system: int, wanted: int) -> int:
    """Returns the lowest free timeline from `wanted`. A major upgrade changes `system`, and restarts the numbers."""
    for _ in range(5):
        text, revision, _ = keys.get_all()["timeline"]
        last = json.loads(text) if text else {}
        timeline: int = max(wanted, last["timeline"] + 1) if last.get("system") == system else wanted
        if keys.commit(
            {"timeline": revision}, keys.put("timeline", json.dumps(dict(system=system, timeline=timeline)))
        ):
            return timeline
    raise OSError("the reservation in etcd keeps changing")


def remove_unused_placeholders(wal: Path) -> None:
    """PostgreSQL does not start if its highest history file is a placeholder."""
    for path in reversed(histories(wal)):
        if path.read_text() != PLACEHOLDER:
            break
        (wal / f"archive_status/{path.name}.ready").unlink(missing_ok=True)
        path.unlink()


def skip_reserved_timelines(keys: PatroniKeys, data: Path) -> None:
    wal, system = data / "pg_wal", int.from_bytes((data / "global/pg_control").read_bytes()[:8], sys.byteorder)
    wanted = max((int(path.stem, 16) for path in histories(wal)), default=1) + 1
    server = Path("/proc", (data / "postmaster.pid").read_text().split()[0])
    skipped = range(wanted, reserve(keys, system, wanted))
    for number in skipped:
        print(f"skipping timeline {number}, which another promotion has reserved", flush=True)
        write_durably(wal / f"{number:08X}.history", PLACEHOLDER)
        (wal / f"archive_status/{number:08X}.history.ready").touch(0o600)
    if skipped and not os.fork():
        while server.exists() and histories(wal)[-1].read_text() == PLACEHOLDER:
            time.sleep(0.1)
        remove_unused_placeholders(wal)
        os._exit(0)


def is_recent(marker: Path, seconds: int) -> bool:
    return marker.exists() and time.time() - marker.stat().st_mtime < seconds


def can_hold_vip() -> bool:
    """A node without a database VIP passes, and so does a service that is about to start."""
    with suppress(OSError):
        settings = (KEEPALIVED / "keepalived.conf").read_text()
        if found := re.search(r"(?s)vrrp_instance database .*?interface (\S+)", settings):
            units = execute("systemctl", "show", "-p", "ActiveState,Job", "keepalived", "hacluster-checker").stdout
            states = [set(unit.split()) for unit in units.split("\n\n")]
            is_stopped = any("Job=" in one and one & {"ActiveState=failed", "ActiveState=inactive"} for one in states)
            return not is_stopped and Path("/sys/class/net", found[1]).exists()
    return True


def should_decline(config: Json) -> bool:
    """A member without a working VIP declines once. Patroni tries it again after `ttl` if no other has taken over."""
    if is_recent(SWITCHOVER, 30) or is_recent(DECLINED, 600) or can_hold_vip():
        return False
    with suppress(OSError):
        url = f"https://{config['restapi']['connect_address']}/cluster"
        if len(request_patroni(url, verifying_tls(PATRONI_CA), 2)["members"]) > 1:
            DECLINED.touch()
            return True
    return False


def wal_position(config: Json, server: str, upstream: str | None = None) -> int:
    """Returns the end of a standby's WAL. With `upstream`, first waits until it accepts WAL from no other address."""
    import psycopg2

    login, (host, port) = dict(config["postgresql"]["authentication"]["superuser"]), server.split(":")
    login.update(user=login.pop("username"), host=host, port=port, connect_timeout=3, tcp_user_timeout=3000)
    with closing(psycopg2.connect(dbname="postgres", keepalives_idle=1, keepalives_interval=1, **login)) as connection:
        connection.autocommit = True

        def value_of(query: str) -> Any:
            cursor = connection.cursor()
            cursor.execute(query, {"address": upstream})
            return cursor.fetchall()[0][0]

        if upstream and not any(value_of(FOLLOWS) for _ in attempts(DETACH_SECONDS, 0.02)):
            raise Failure(f"{host} has not detached from the former primary")
        return int(value_of(POSITION))


def confirm_fence(config: Json, keys: dict[str, EtcdKey]) -> None:
    """Raises Failure unless this member has every commit that a fenced primary has acknowledged, or ever can."""
    sync = json.loads(keys["sync"].value or "{}")
    if keys[FENCED_KEY].value != sync.get("leader") or sync["leader"] == config["name"]:
        return
    address, port = config["postgresql"]["connect_address"].split(":")
    for voter in set(voters_of(sync)) - {config["name"]}:
        try:
            server = json.loads(keys[f"members/{voter}"].value)["conn_url"].split("/")[2]
            is_ahead = wal_position(config, server, address) > wal_position(config, f"/var/run/postgresql:{port}")
        except Exception as error:
            raise Failure(f"the WAL position of {voter} is unknown: {error}") from None
        if is_ahead:
            raise Failure(f"{voter} has more WAL")


def prepare(config: Json, data: Path) -> None:
    if should_decline(config):
        raise Failure("this node cannot hold the VIP")
    is_unconfirmed = (PATRONI_DIRECTORY / "fence.json").exists()
    try:
        etcd = PatroniKeys(config, 2)
        keys = etcd.get_all()
        confirm_fence(config, keys)
        # A fenced primary keeps its lease. After a partition, Patroni's outdated cache can still show its lock.
        if is_unconfirmed and keys["leader"].value != config["name"]:
            raise Failure("this member no longer holds the leader lock")
        is_unconfirmed = False
        skip_reserved_timelines(etcd, data)
    except OSError as error:
        # Patroni's next attempt comes after `ttl`, by which time a fenced primary has demoted itself.
        if is_unconfirmed and not is_recent(SWITCHOVER, 30) and not is_recent(DECLINED, 600):
            DECLINED.touch()
            raise Failure(f"the former primary may still run: {error}") from None
        print(f"promoting without a reserved timeline: {error}")


def main(action: str = "prepare") -> None:
    config = patroni_config()
    data = Path(config["postgresql"]["data_dir"])
    if action == "clean-up":
        remove_unused_placeholders(data / "pg_wal")
        return
    try:
        prepare(config, data)
    except Failure as reason:
        print(f"leaving the promotion to another member, because {reason}")
        sys.exit(3)


if __name__ == "__main__":
    main(*sys.argv[1:])
