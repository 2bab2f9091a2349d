"""Tests of the programs that evict members of etcd and move its leader."""

import os
from unittest import mock

import pytest

from hacluster_node import common
from hacluster_node.etcd import leader

MEMBERS = [("a", 10, 50), ("b", 0xB, 40), ("c", 0xC, 50), ("d", 0xD, 49)]


@pytest.fixture(autouse=True)
def lock(tmp_path, monkeypatch):
    monkeypatch.setattr(common, "APPLY_LOCK", str(tmp_path / "lock"))
    return tmp_path / "lock"


def transfers(is_primary, members, current):
    states = [
        {"url": url, "id": number, "leader": current, "raftAppliedIndex": index} for url, number, index in members
    ]
    etcdctl = mock.Mock()
    with mock.patch.multiple(leader, is_primary=lambda _: is_primary, member_states=lambda *_: states, etcdctl=etcdctl):
        leader.main("8008", "a,b,c,d", "a")
    return [call.args for call in etcdctl.call_args_list]


def test_the_most_advanced_member_takes_over_from_the_node_of_the_primary():
    assert transfers(True, MEMBERS, 10) == [("a", "move-leader", "c")]


def test_the_leader_stays_if_it_is_elsewhere_or_alone():
    assert transfers(True, MEMBERS, 0xB) == transfers(False, MEMBERS, 10) == transfers(True, MEMBERS[:1], 10) == []


def test_the_leader_stays_while_a_command_holds_the_lock():
    with common.apply_lock():
        assert transfers(True, MEMBERS, 10) == []


def test_other_users_cannot_hold_the_lock(lock):
    os.umask(0o022)
    with common.apply_lock():
        assert lock.stat().st_mode & 0o777 == 0o600
