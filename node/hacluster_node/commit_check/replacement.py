"""Moves the primary role off this member. Raises Failure if no standby can take over safely."""

import json
from contextlib import closing, suppress

import psutil
import psycopg2

from hacluster_node.common import Failure, Json
from hacluster_node.patroni.client import call_patroni, has_quorum_commit, wake_patroni
from hacluster_node.patroni.keys import EtcdKey, PatroniKeys, SyncState, member_addresses, member_fields, own_name
from hacluster_node.postgres.client import connect_as_superuser, run_as_postgres

# Exists for ten minutes after a replacement, because a cause that moves with the primary would start a chain of them.
REPLACED_KEY = "replaced"
REPLACED_SECONDS = 600
# A hang of this length is no overload, so it causes a replacement even then.
REPEATED_HANG_SECONDS = 60


def successors(etcd: PatroniKeys, keys: dict[str, EtcdKey], name: str) -> list[str]:
    """Returns the members that could take over from `name`, best first."""
    dynamic = json.loads(keys["config"].value or "{}")
    if keys["leader"].value != name or dynamic.get("pause"):
        raise Failure("it does not hold the leader lock, or the cluster is paused")
    running = {one: fields for one, fields in member_fields(keys).items() if fields.get("state") == "running"}
    priorities = {
        one: 0 if fields.get("tags", {}).get("nofailover") else fields.get("tags", {}).get("failover_priority", 1)
        for one, fields in running.items()
        if one != name
    }
    if has_quorum_commit(dynamic) and not all(state.is_covered_by(set(priorities)) for state in etcd.sync_states(keys)):
        raise Failure("the running standbys may lack acknowledged commits")
    eligible = SyncState.parse(keys["sync"]).voters if dynamic.get("synchronous_mode") else priorities
    if not (candidates := sorted(filter(priorities.get, eligible), key=lambda one: (-priorities[one], one))):
        raise Failure("no standby can take over")
    return candidates


def record_replacement(etcd: PatroniKeys, keys: dict[str, EtcdKey], hung_seconds: float = 0) -> None:
    if keys[REPLACED_KEY].value and hung_seconds < REPEATED_HANG_SECONDS:
        raise Failure(f"{keys[REPLACED_KEY].value} was replaced within the last ten minutes")
    etcd.commit({}, etcd.put(REPLACED_KEY, keys["leader"].value, etcd.grant_lease(REPLACED_SECONDS)))


def kill_server(postmaster: psutil.Process) -> None:
    """A killed process never runs again, even if it still waits for the disk."""
    postmaster.suspend()
    for process in [*postmaster.children(recursive=True), postmaster]:
        with suppress(psutil.Error):
            process.kill()


def replace_hung_primary(config: Json, postmaster: psutil.Process, seconds: float, reason: str) -> None:
    # This node's etcd member may share the disk.
    etcd = PatroniKeys(config, 1, is_own_member_last=True)
    keys = etcd.get_all()
    successors(etcd, keys, own_name(config, keys))
    record_replacement(etcd, keys, seconds)
    print(f"killing PostgreSQL, because {reason}", flush=True)
    kill_server(postmaster)
    # With asynchronous replication, Patroni first tries a restart, which loses no commit.
    if json.loads(keys["config"].value).get("synchronous_mode"):
        etcd.release_lock(keys)
    wake_patroni(config)


def can_hold_vip(config: Json, address: str) -> bool:
    with suppress(psycopg2.Error), closing(connect_as_superuser(config, address)) as server:
        run_as_postgres(server, "/usr/local/sbin/patroni-promotion can-hold-vip")
        return True
    return False


def hand_over(config: Json, reason: str, needs_vip: bool) -> None:
    etcd = PatroniKeys(config, 1)
    keys = etcd.get_all()
    names = successors(etcd, keys, own_name(config, keys))
    able = (name for name in names if not needs_vip or can_hold_vip(config, member_addresses(keys)[name]))
    if not (candidate := next(able, None)):
        raise Failure("no standby could hold the VIP")
    record_replacement(etcd, keys)
    print(f"handing over to {candidate}, because {reason}", flush=True)
    # Patroni responds after the switchover, and not with JSON.
    with suppress(OSError):
        call_patroni(config, "POST", "/switchover", {"leader": keys["leader"].value, "candidate": candidate}, 3)
