"""Moves etcd's leader off the node of the PostgreSQL primary: etcd-leader REST_PORT ENDPOINTS OWN_ENDPOINT...

A new leader of etcd renews every lease, so a failover takes several seconds longer if both die together.
"""

import sys
from contextlib import suppress

from hacluster_node.common import Failure, Json, apply_lock
from hacluster_node.patroni.client import is_primary

from .client import PKI, etcdctl, member_states

CERTIFICATE = f"{PKI}/etcdctl"


def choose_transfer(states: list[Json], own: tuple[str, ...]) -> tuple[str, str] | None:
    """Returns the URL of the leader and the ID of its successor, if the leader is on this node."""
    leader = next((one for one in states if one.get("leader") == one["id"]), None)
    if not leader or leader["url"] not in own:
        return None
    others = [
        one
        for one in states
        if one["url"] not in own and one.get("leader") == leader["id"] and not one.get("isLearner")
    ]
    return (leader["url"], f"{max(others, key=lambda one: one['raftAppliedIndex'])['id']:x}") if others else None


def main(rest_port: str, endpoints: str, *own: str) -> None:
    # The timer tries again if etcd is unavailable or a command holds the lock.
    with suppress(Failure, BlockingIOError):
        if is_primary(rest_port) and (transfer := choose_transfer(member_states(endpoints, CERTIFICATE), own)):
            with apply_lock():
                print(etcdctl(transfer[0], "move-leader", transfer[1], certificate=CERTIFICATE))


if __name__ == "__main__":
    main(*sys.argv[1:])
