"""Tests when the agent may release the leader lock, and when a standby may then be promoted."""

import json
import unittest
from collections import defaultdict
from pathlib import Path
from unittest import mock

import fence
import promotion

from hacluster_clients import EtcdKey
from hacluster_node import Failure

QUORUM = {"synchronous_mode": "quorum"}


def cluster(changes):
    values = {
        "leader": "a",
        "config": QUORUM,
        "sync": {"leader": "a", "sync_standby": "b,c"},
        "members/a": {},
        "members/c": {"conn_url": "postgres://c:5432/postgres"},
    } | changes
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in values.items()}
    return defaultdict(EtcdKey, {name: EtcdKey(text, 7, 5) for name, text in texts.items()})


class AgentTest(unittest.TestCase):
    def test_a_doubtful_state_keeps_the_lock(self):
        self.assertIsNone(fence.obstacle(cluster({})))
        self.assertTrue(fence.obstacle(cluster({}) | {"leader": EtcdKey("a", 8, 8)}))
        for changes in [
            {"config": {"synchronous_mode": True}},
            {"config": QUORUM | {"pause": True}},
            {"config": QUORUM | {"standby_cluster": {"host": "x"}}},
            {"config": QUORUM | {"postgresql": {"parameters": {"synchronous_commit": False}}}},
            {"failover": {"member": "b"}},
            {"sync": {"leader": "b", "sync_standby": "a,c"}},
            {"sync": {"leader": "a", "sync_standby": None}},
        ]:
            self.assertTrue(fence.obstacle(cluster(changes)), changes)

    def test_a_release_needs_every_vote_against_the_leader(self):
        self.assertFalse(fence.release(mock.Mock(), cluster({"fence/b/a": "", "fence/c/b": ""})))
        self.assertTrue(fence.release(mock.Mock(), cluster({"fence/b/a": "", "fence/c/a": ""})))

    def silence_of(self, address, **replaced):
        peer = fence.Peer("a", address, 5432)
        vars(peer).update(replaced)
        for _ in range(12):
            peer.probe()
        return peer.silence

    def test_an_echo_or_a_reset_shows_that_the_kernel_runs(self):
        self.assertEqual(self.silence_of("192.0.2.1"), 3)
        self.assertEqual(self.silence_of("127.0.0.1", has_response=lambda _: False), 0)
        Path("/proc/sys/net/ipv4/icmp_echo_ignore_all").write_text("1")
        self.assertEqual(self.silence_of("127.0.0.1", has_response=lambda _: False), 3)
        self.assertLessEqual(self.silence_of("127.0.0.1"), fence.PROBE_INTERVAL)


class HookTest(unittest.TestCase):
    def confirm(self, fenced, positions):
        """`positions` are those of the other voter and of this member. Returns the number of queries."""
        config = {"name": "b", "postgresql": {"connect_address": "b:5432"}}
        with mock.patch.object(promotion, "wal_position", side_effect=positions) as query:
            promotion.confirm_fence(config, cluster({"fenced": fenced}))
        return query.call_count

    def test_only_the_successor_of_a_fenced_primary_checks_the_voters(self):
        self.assertEqual([self.confirm(fenced, [9, 9]) for fenced in ["", "c", "a"]], [0, 0, 2])

    def test_a_voter_that_is_ahead_or_unknown_prevents_the_promotion(self):
        self.assertRaisesRegex(Failure, "c has more WAL", self.confirm, "a", [10, 9])
        self.assertRaisesRegex(Failure, "unknown", self.confirm, "a", OSError())


unittest.main()
