"""Tests when the commit check reports a primary, replaces it, and confirms its voters."""

import itertools
import tempfile
import unittest
from contextlib import suppress
from pathlib import Path
from unittest import mock

import psutil
import psycopg2
from etcd_keys import QUORUM, FakeEtcd, cluster, config_of

from hacluster_node.commit_check import main as commit_check
from hacluster_node.commit_check import probe as commit_probe
from hacluster_node.commit_check import reachability, replacement, temporary_files, voter_tracker
from hacluster_node.commit_check.probe import Commit
from hacluster_node.common import Failure

RUNNING = {"state": "running"}


class ProbeTest(unittest.TestCase):
    def diagnose(self, *states, has_wal=False, is_scheduled=True, **attempt):
        """Returns the diagnosis after ten seconds in which every attempt has the given state."""
        switches = iter(range(100)).__next__ if is_scheduled else lambda: 7
        status = itertools.cycle(states or [psutil.STATUS_SLEEPING]).__next__
        probe = commit_probe.CommitProbe(mock.Mock(status=status, num_ctx_switches=switches), Path("/"))
        probe.wal.has_advanced = lambda: has_wal
        fields = {"age": 0, "error": "", "commit": None, "is_connected": False, "is_overtaken": False}
        fields |= {"is_alive": lambda: "error" not in attempt} | attempt
        with mock.patch.object(commit_probe, "Attempt", lambda _: mock.Mock(**fields)):
            for _ in range(20):
                probe.started = 0
                probe.advance({})
                diagnosis = probe.diagnose()
        return diagnosis.failed_seconds > 8, diagnosis.hung_seconds > 8, diagnosis.reason

    def test_a_postmaster_that_does_not_run_or_a_disk_that_does_not_write_is_a_hang(self):
        stopped = self.diagnose(psutil.STATUS_STOPPED, has_wal=True, is_scheduled=False)
        self.assertEqual(stopped, (True, True, "its postmaster accepts no connections"))
        self.assertEqual(self.diagnose(is_connected=True, is_scheduled=False), (True, True, "it writes no WAL"))

    def test_clients_that_keep_connecting_do_not_hide_a_disk_that_does_not_write(self):
        states = [psutil.STATUS_SLEEPING] * 9 + [psutil.STATUS_RUNNING]
        self.assertEqual(self.diagnose(*states), (True, True, "it writes no WAL"))
        self.assertEqual(self.diagnose(psutil.STATUS_RUNNING, is_connected=True), (True, True, "it writes no WAL"))

    def test_overload_is_reported_but_is_not_a_hang(self):
        self.assertEqual(self.diagnose(psutil.STATUS_RUNNING, is_scheduled=False)[:2], (True, False))
        self.assertEqual(self.diagnose(has_wal=True)[:2], (True, False))
        self.assertEqual(self.diagnose(has_wal=True, is_connected=True, is_scheduled=False)[:2], (True, False))

    def test_an_error_is_not_a_hang_and_a_full_server_is_no_failure(self):
        self.assertEqual(self.diagnose(error="FATAL:  sorry, too many clients already")[:2], (False, False))
        self.assertEqual(self.diagnose(error="could not fork"), (True, False, "could not fork"))

    def test_one_server_process_that_hangs_is_no_failure(self):
        probe = commit_probe.CommitProbe(mock.Mock(), Path("/"))
        hung = mock.Mock(age=20, is_overtaken=False)
        probe.attempts = [hung, mock.Mock(age=0, error="", is_alive=lambda: False)]
        probe.started = float("inf")
        self.assertTrue(probe.advance({}))
        self.assertEqual(probe.diagnose().failed_seconds, 0)


class ReplacementTest(unittest.TestCase):
    def replace(self, changes, seconds=7):
        """Returns whether the server was killed, and whether the lock was released."""
        etcd = FakeEtcd(cluster({"members/b": RUNNING, "members/c": RUNNING} | changes))
        with mock.patch.multiple(replacement, PatroniKeys=lambda *_, **__: etcd, wake_patroni=mock.Mock()):
            postmaster = mock.Mock(children=lambda recursive: [])
            with suppress(Failure):
                replacement.replace_hung_primary(config_of("a"), postmaster, seconds, "")
        return postmaster.kill.called, "leader" in etcd.deleted

    def test_a_primary_is_killed_only_if_a_standby_can_take_over_safely(self):
        self.assertEqual(self.replace({}), (True, True))
        excluded = RUNNING | {"tags": {"nofailover": True}}
        for changes in [
            {"leader": "b"},
            {"config": QUORUM | {"pause": True}},
            {"members/c": {"state": "stopped"}},
            {"members/b": excluded, "members/c": excluded},
            {"sync": {"leader": "a"}},
        ]:
            self.assertEqual(self.replace(changes), (False, False), changes)

    def test_an_asynchronous_primary_keeps_the_lock_for_a_restart(self):
        self.assertEqual(self.replace({"config": {"ttl": 20}, "sync": {}}), (True, False))

    def test_a_second_replacement_needs_a_much_longer_hang(self):
        self.assertEqual([self.replace({"replaced": "c"}, seconds)[0] for seconds in (59, 60)], [False, True])


class ReachabilityTest(unittest.TestCase):
    def is_cut_off(self, outcomes, state="running"):
        """An outcome of None means that the standby got no response from the primary."""
        members = {"members/b": RUNNING, "members/c": {"state": state}}
        members = {key: fields | {"api_url": f"https://{key[-1]}:8008/patroni"} for key, fields in members.items()}
        config = config_of("a") | {"postgresql": {"connect_address": "10.0.0.1:5432", "bin_dir": "/bin"}}
        with mock.patch.multiple(
            reachability,
            PatroniKeys=lambda *_: FakeEtcd(cluster(members)),
            connect_as_superuser=mock.Mock(),
            run_as_postgres=mock.Mock(side_effect=outcomes),
        ):
            return reachability.is_cut_off(config)

    def test_a_primary_is_cut_off_only_if_two_working_standbys_get_no_response(self):
        self.assertTrue(self.is_cut_off([None, None]))
        self.assertFalse(self.is_cut_off([None, psycopg2.Error()]))
        self.assertFalse(self.is_cut_off([None, None], state="stopped"))

    def test_a_stall_is_examined_again_only_after_an_etcd_error(self):
        server = mock.Mock(examined_stall=0.0, voters=mock.Mock(stalled_since=1.0))
        with mock.patch.object(commit_check, "is_cut_off", side_effect=[OSError(), True]):
            diagnoses = [commit_check.Server.diagnose_stall(server, {}) for _ in range(3)]
        self.assertEqual([one and one.reason for one in diagnoses], [None, reachability.CUT_OFF, None])


class VoterTest(unittest.TestCase):
    def setUp(self):
        self.query, self.wake = mock.Mock(), mock.Mock()
        self.etcd = FakeEtcd(cluster({"sync": {"leader": "a", "sync_standby": "b"}}))
        replaced = {"query": self.query, "wake_patroni": self.wake, "connect_as_superuser": mock.Mock()}
        self.enterContext(mock.patch.multiple(voter_tracker, PatroniKeys=lambda *_: self.etcd, **replaced))

    def test_voters_are_confirmed_once_they_have_the_earlier_wal(self):
        tracker, confirmed = voter_tracker.VoterTracker(), []
        for position, flushed in [("0/5", "0/4"), ("0/9", "0/4"), ("0/9", "0/5")]:
            self.query.side_effect = lambda *_, lsn=None, at=(position, flushed), **__: [
                [at[1] >= lsn if lsn else at[0]]
            ]
            tracker.confirm(config_of("a"), Commit(0, "ANY 1 (b)", {}))
            confirmed.append("confirmed" in self.etcd.written)
        self.assertEqual(confirmed, [False, False, True])
        self.assertEqual(tracker.confirmed_names, "ANY 1 (b)")

    def test_only_a_stalled_standby_beside_a_current_one_is_disconnected(self):
        for count, flushed, disconnected, is_woken in [
            (1, {"b": 20, "c": 5}, None, False),
            (2, {"b": 20, "c": 5}, ["c"], True),
            (2, {"b": 20, "c": 6}, None, True),
            (1, {"b": 5, "c": 5}, None, True),
        ]:
            self.query.reset_mock()
            self.wake.reset_mock()
            tracker, names = voter_tracker.VoterTracker(), f"ANY {count} (b,c)"
            tracker.release_commits({}, Commit(10, names, {"b": 5, "c": 5}))
            tracker.release_commits({}, Commit(20, names, flushed))
            ended = self.query.call_args and self.query.call_args.kwargs["names"]
            self.assertEqual((ended, self.wake.called), (disconnected, is_woken))
            self.assertEqual(tracker.is_blocked, flushed == {"b": 5, "c": 5})


class TemporaryFilesTest(unittest.TestCase):
    def test_a_query_is_canceled_once_it_has_more_than_the_free_space(self):
        data = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (data / "base/pgsql_tmp/pgsql_tmp7.0.fileset").mkdir(parents=True)
        for name in ["pgsql_tmp7.1", "pgsql_tmp7.0.fileset/0.0", "pgsql_tmp8.0"]:
            (data / "base/pgsql_tmp" / name).write_bytes(bytes(100_000))
        for free, canceled in [(300_000, []), (150_000, [mock.call(7)])]:
            with mock.patch("psutil.Process") as process, mock.patch("shutil.disk_usage") as usage:
                usage.return_value.free, process.return_value.ppid.return_value = free, 1
                temporary_files.cancel_largest_query(mock.Mock(pid=1), data)
            self.assertEqual(process.call_args_list, canceled)
            self.assertEqual(process.return_value.send_signal.called, bool(canceled))
