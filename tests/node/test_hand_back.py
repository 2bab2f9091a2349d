"""Tests of the switchover from the NAS back to a node."""

from unittest import mock

import pytest

from hacluster_node.common import Failure
from hacluster_node.patroni import hand_back

SETTINGS = {"name": "nas", "port": 5432, "rest_port": 8008, "unlogged_tables_query": "unlogged"}


def member(name, role, lag=0, priority=100, state="streaming"):
    return {"name": name, "role": role, "state": state, "lag": lag, "tags": {"failover_priority": priority}}


NAS, NODE1, NODE2 = member("nas", "leader", priority=1), member("node1", "replica", 9), member("node2", "replica")


@pytest.fixture
def switchover(tmp_path, monkeypatch):
    """Returns a function that runs the program for seven minutes, and returns the minute and the candidate."""
    monkeypatch.setattr(hand_back, "COUNTER", tmp_path / "counter")

    def simulate(*members, unlogged=(), **more):
        run, cluster = mock.Mock(), {"members": list(members)} | more if members else {}

        def select_rows(_, query, database=None):
            return [{"name": name} for name in unlogged] if database else [{"datname": "app"}]

        with mock.patch.multiple(hand_back, request_local=lambda *_: cluster, run=run, select_rows=select_rows):
            for minute in range(1, 8):
                hand_back.main(SETTINGS)
                if run.called:
                    return minute, run.call_args.args[-2]
        return None

    return simulate


def test_the_replica_with_the_least_lag_takes_over_after_five_minutes(switchover):
    assert switchover(NAS, NODE1, NODE2) == (5, "node2")
    assert switchover(NAS, NODE1) == (5, "node1")


@pytest.mark.parametrize("role", ["quorum_standby", "sync_standby"])
def test_only_a_synchronous_standby_is_a_candidate(switchover, role):
    assert switchover(NAS, NODE2, member("node1", role)) == (5, "node1")


@pytest.mark.parametrize("fields", [{"lag": 2 << 20}, {"lag": "unknown"}, {"state": "starting"}, {"priority": 1}])
def test_a_lagging_or_equal_member_does_not_take_over(switchover, fields):
    assert switchover(NAS, member("node1", "replica", **fields)) is None


def test_nothing_happens_in_a_pause_on_a_replica_or_without_patroni(switchover):
    assert switchover(NAS, NODE2, pause=True) is None
    assert switchover(member("node1", "leader"), member("nas", "replica", priority=1)) is None
    assert switchover() is None


def test_rows_in_unlogged_tables_prevent_the_switchover(switchover):
    with pytest.raises(Failure, match="empty the unlogged tables sessions"):
        switchover(NAS, NODE2, unlogged=["sessions"])
