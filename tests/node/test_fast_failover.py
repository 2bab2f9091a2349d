"""Tests when the agent may release the leader lock, and when a standby may then be promoted."""

import unittest
from pathlib import Path
from unittest import mock

from etcd_keys import QUORUM, FakeEtcd, cluster, config_of

from hacluster_node.common import Failure
from hacluster_node.patroni import acknowledged_commits, fence
from hacluster_node.patroni.acknowledged_commits import Position, lagging_standbys
from hacluster_node.patroni.keys import EtcdKey, own_name


def sync(voters, quorum=0):
    return {"sync": {"leader": "a", "sync_standby": ",".join(voters), "quorum": quorum}}


class AgentTest(unittest.TestCase):
    def test_a_doubtful_state_keeps_the_lock(self):
        self.assertIsNone(fence.obstacle(cluster({})))
        self.assertIsNone(fence.obstacle(cluster({"failover": {"member": "b"}})))
        self.assertTrue(fence.obstacle(cluster({}) | {"leader": EtcdKey("a", 8, 8)}))
        for changes in [
            {"config": {"synchronous_mode": True}},
            {"config": QUORUM | {"pause": True}},
            {"config": QUORUM | {"standby_cluster": {"host": "x"}}},
            {"config": QUORUM | {"postgresql": {"parameters": {"synchronous_commit": False}}}},
            {"sync": {"leader": "b", "sync_standby": "a,c"}},
            {"sync": {"leader": "a", "sync_standby": None}},
        ]:
            self.assertTrue(fence.obstacle(cluster(changes)), changes)

    def test_a_release_needs_the_vote_of_every_live_voter_and_more_than_the_quorum(self):
        for voters, votes, failed, is_released in [
            ("bc", ["b/a", "c/b"], "a", False),
            ("bc", ["b/a", "c/a"], "a", True),
            ("bc", ["b/a"], "ac", False),
            ("bcd", ["b/a", "c/a"], "a", False),
            ("bcd", ["b/a", "c/a"], "ad", True),
        ]:
            keys = cluster(sync(voters, 1) | {f"fence/{vote}": "" for vote in votes})
            self.assertEqual(fence.release(FakeEtcd(keys), keys, set(failed)), is_released, (voters, votes, failed))

    def test_a_silent_member_is_ignored_only_once_it_has_lost_the_lock(self):
        agent = fence.Agent({"peers": {"a": "192.0.2.1"}, "port": 5432, "timeout": 3})
        peer = agent.peers[0]
        peer.silence = 600
        for leader, is_suspect in [("a", True), ("b", False)]:
            agent.consider_release(FakeEtcd(cluster({"leader": leader})), peer)
            self.assertEqual(agent.is_suspect(peer), is_suspect)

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
    def promote(self, etcd, positions, can_fetch=True):
        """Prepares `b`, which is at position 5. Returns its final position, and whether the others had to detach."""
        own, detachments = [Position("1", 5)], set()

        def standby(_config, address, must_detach):
            detachments.add(must_detach)
            lsn = positions.get(address)
            return mock.Mock(position=lsn and Position("1", lsn), problem="does not respond")

        with mock.patch.multiple(
            acknowledged_commits,
            Standby=standby,
            connect_as_superuser=mock.Mock(),
            is_replaying=lambda _: True,
            position_of=lambda _: (True, own[-1]),
            fetch_wal=lambda *arguments: can_fetch and own.append(arguments[-1]),
            STALL_SECONDS=0.05,
            OPTIONAL_SECONDS=0,
        ):
            acknowledged_commits.gather_commits(config_of("b") | {"postgresql": {"connect_address": "b:5432"}}, etcd)
        return own[-1].lsn, detachments

    def locked(self, changes, revision=7):
        return cluster({"leader": "b"} | changes, revision)

    def test_every_successor_gets_the_wal_of_a_voter_that_is_ahead(self):
        demoted = {"members/a": {"role": "demoted", "api_url": "https://a:8008/patroni"}}
        for changes, must_detach in [({}, True), (demoted, False), (demoted | {"fenced": "a"}, True)]:
            self.assertEqual(self.promote(FakeEtcd(self.locked(changes)), {"c": 9}), (9, {must_detach}), changes)

    def test_a_voter_that_stays_ahead_or_unknown_prevents_the_promotion(self):
        etcd = FakeEtcd(self.locked({}))
        self.assertRaisesRegex(Failure, "c has more WAL", self.promote, etcd, {"c": 9}, can_fetch=False)
        self.assertRaisesRegex(Failure, "c does not respond", self.promote, etcd, {})
        self.assertRaisesRegex(Failure, "no longer holds", self.promote, FakeEtcd(cluster({})), {"c": 1})

    def test_the_former_primary_or_the_operator_replaces_a_missing_voter(self):
        self.assertEqual(self.promote(FakeEtcd(self.locked({})), {"a": 9})[0], 9)
        etcd = FakeEtcd(self.locked({"forced": "b"}))
        self.assertEqual((self.promote(etcd, {}), etcd.deleted), ((5, set()), ["forced"]))

    def test_a_dropped_voter_is_required_until_the_others_are_confirmed(self):
        def etcd(confirmed, confirmed_at, *history):
            keys = self.locked(sync("b"))
            keys["confirmed"] = cluster(confirmed, confirmed_at)["sync"]
            return FakeEtcd(keys, *history)

        both, only = cluster(sync("bc", 1), 5), cluster(sync("b"), 3)
        for unconfirmed in [etcd(sync("bc", 1), 6, both), etcd(sync("bc", 1), 6), etcd(sync("b"), 4, both, only)]:
            self.assertRaisesRegex(Failure, "c does not respond", self.promote, unconfirmed, {})
        for safe in [etcd(sync("b"), 8), etcd(sync("bc", 1), 2, cluster(sync(""), 5))]:
            self.assertEqual(self.promote(safe, {})[0], 5)
            self.assertIn('"leader": "b"', safe.written["sync"])

    def test_a_renamed_member_keeps_its_name_until_it_restarts(self):
        renamed, keys = config_of("a") | {"name": "z"}, cluster({})
        self.assertEqual(own_name(renamed, keys), "a")
        keys["members/z"] = keys["members/a"]._replace(created=2)
        self.assertEqual(own_name(renamed, keys), "z")

    def test_replay_is_stuck_only_if_it_ignores_repeated_requests(self):
        def is_replaying(missed):
            statements = []

            def query(_server, statement):
                statements.append(statement)
                is_paused = statements.count("select pg_wal_replay_pause()") > missed
                return [(is_paused,)] if "pause_state" in statement else []

            with mock.patch.multiple(acknowledged_commits, query=query, REPLAY_SECONDS=0.5):
                return acknowledged_commits.is_replaying(None)

        self.assertEqual([is_replaying(missed) for missed in (1, 1000)], [True, False])

    def test_a_voter_stops_once_enough_others_have_its_wal(self):
        for flushed, count, lagging in [
            ({}, 1, []),
            ({"c": 4}, 1, ["c"]),
            ({"c": 4, "d": 5}, 1, []),
            ({"c": 4, "d": 5}, 2, ["c"]),
            ({"d": 5}, 2, []),
        ]:
            self.assertEqual(lagging_standbys(flushed, 5, count), lagging)
