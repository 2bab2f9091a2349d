"""Tests the checker's decision about the database VIP, and its pipe together with keepalived's script."""

import multiprocessing
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

from hacluster_node.vip import checker


class CheckerTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        checker.PIPES = checker.MARKERS = self.directory
        checker.ROLE_RECORD = self.directory / "role"
        checker.WATCH_SECONDS = 0
        checker.uptime = lambda: 100.0

    def decisions(self, record, successful_path, count=1, **settings):
        checker.ROLE_RECORD.write_text(record)
        database = checker.Database({"is_pair": False, "has_regions": False} | settings)
        database.request = lambda path: {"timeline": 7} if path == successful_path else {}
        return [database.may_hold_vip() for _ in range(count)]

    def test_patroni_decides_unless_its_callback_has_just_reported_a_demotion(self):
        for record in ["", "x y z", "1000 on_role_change primary", "1000 on_stop primary", "1000 on_start replica"]:
            self.assertEqual(self.decisions(record, "/primary", 3), [True] * 3, record)
            self.assertEqual(self.decisions(record, None), [False], record)
        for record in ["9900 on_stop primary", "9900 on_role_change replica"]:
            self.assertEqual(self.decisions(record, "/primary"), [False], record)

    def test_a_settled_replica_queries_at_every_fifth_check(self):
        checker.ROLE_RECORD.write_text("1000 on_start replica")
        database, requests = checker.Database({"is_pair": False, "has_regions": False}), []
        database.request = requests.append
        self.assertFalse(any(database.may_hold_vip() for _ in range(10)))
        self.assertEqual(requests, ["/primary"] * 2)

    def test_a_standby_leader_holds_the_vip_only_with_regions(self):
        for has_regions in [True, False]:
            self.assertEqual(self.decisions("", "/standby-leader", has_regions=has_regions), [has_regions])

    def test_with_fast_failover_the_vip_waits_for_the_promotion(self):
        database = checker.Database({"has_fast_failover": True})
        for role in ["replica", "primary"]:
            database.request = {"/primary": {"role": role}}.get
            self.assertEqual(database.is_leader(), role == "primary")

    def test_markers_hold_the_vip_until_they_expire(self):
        for name, valid, expired in [("upgrading", 86, 84), ("continuing-alone", 71, 69)]:
            for written, expected in [(valid, True), (expired, False)]:
                (self.directory / name).write_text(f"{written}.00 0\n")
                self.assertEqual(self.decisions("", None, is_pair=True), [expected], name)

    def test_the_priority_rises_with_the_timeline_within_the_range_of_vrrp(self):
        database, priorities = checker.Database({}), []
        for timeline in [1, 2, 154, 155, 156]:
            database.request = {"/primary": {"timeline": timeline}}.get
            database.is_leader()
            priorities.append(100 + int((self.directory / "priority").read_text()))
        self.assertEqual(priorities, [101, 102, 254, 1, 2])

    def member(self, name, replica_state):
        rows = [
            {"name": "a", "role": "leader", "timeline": 2, "api_url": "a/patroni"},
            {"name": "b", "role": "replica", "state": replica_state},
        ]
        self.responses = {"/cluster": {"members": rows}, "/history": [[1, 500, "reason"]]}
        member = checker.Member({"name": name, "patroni": "", "peers": ["b"], "ready_command": ["ready"]})
        member.settings["standby_signal"] = self.directory / "standby.signal"
        member.request = self.responses.get
        self.execute = self.enterContext(mock.patch.object(checker, "execute"))
        self.execute.return_value.returncode = 0
        return member

    def test_a_primary_starts_the_wake_up_unit_once_and_while_a_replica_is_behind(self):
        for name, state, starts in [("a", "starting", 2), ("a", "streaming", 1), ("b", "starting", 0)]:
            member = self.member(name, state)
            member.check()
            member.check()
            self.assertEqual(self.execute.call_count, starts)

    def test_the_archive_is_permitted_only_while_the_leader_responds(self):
        member, permit = self.member("b", "running"), self.directory / "archive-permit"
        self.responses["a/patroni"] = {"timeline": 2, "xlog": {"location": 900}}
        member.check()
        self.assertFalse(permit.exists())
        member.check()
        self.assertEqual(permit.read_text(), "100\n1 500\n2 900\n")
        del self.responses["a/patroni"]
        member.check()
        self.assertFalse(permit.exists())

    def test_a_primary_without_patroni_is_killed_only_for_a_later_timeline(self):
        for successor, is_alive, is_killed in [
            (None, False, False),
            (2, False, False),
            (3, True, False),
            (3, False, True),
        ]:
            member = self.member("a", "streaming")
            member.check()
            self.responses |= {"/cluster": None, "b/primary": successor and {"timeline": successor}}
            with mock.patch.object(checker, "responds", return_value=is_alive):
                member.check()
            self.assertEqual("kill" in self.execute.call_args.args, is_killed, successor)

    def test_a_former_primary_that_is_now_a_standby_is_not_killed(self):
        member = self.member("a", "streaming")
        member.check()
        self.responses |= {"/cluster": None, "b/primary": {"timeline": 3}}
        member.settings["standby_signal"].touch()
        with mock.patch.object(checker, "responds", return_value=False):
            member.check()
        self.assertNotIn("kill", self.execute.call_args.args)

    def test_a_service_is_killed_if_it_is_stopped_but_not_if_it_is_idle_or_busy(self):
        for script, is_killed in [
            ("kill -STOP $$", True),
            ("while sleep 0.01; do :; done", False),
            ("while :; do :; done", False),
        ]:
            process, service = subprocess.Popen(["sh", "-c", script]), checker.Service("pgbouncer.service")
            service.pid = str(process.pid)
            with mock.patch.object(checker, "execute") as execute:
                for _ in range(2 * checker.STALLED_SECONDS):
                    time.sleep(0.2)
                    service.check()
            process.kill()
            process.wait()
            self.assertEqual(execute.called, is_killed, script)

    def start_server(self, check):
        server = multiprocessing.get_context("fork").Process(target=checker.serve, args=("database", "root", check))
        checker.create_pipe(self.directory / "database", "root")
        server.start()
        self.addCleanup(server.kill)
        return server

    def start_script(self):
        """A direct query of Patroni would succeed."""
        text = os.environ["PRIMARY_CHECK"].replace("/run/hacluster-checker", str(self.directory))
        script = subprocess.Popen(["sh", "-c", text.replace("/usr/bin/curl", "true"), "sh", "soon"])
        self.addCleanup(script.kill)
        return script

    def test_each_request_runs_the_check_once(self):
        self.start_server(iter([True, False, False, True]).__next__)
        statuses = []
        for _ in range(4):
            statuses.append(self.start_script().wait(30))
            time.sleep(0.2)
        self.assertEqual(statuses, [0, 1, 1, 0])

    def test_concurrent_requests_share_one_check(self):
        results = iter([True])
        self.start_server(lambda: time.sleep(3) or next(results))
        scripts = [self.start_script() for _ in range(4)]
        self.assertEqual([script.wait(30) for script in scripts], [0] * 4)

    def test_a_request_has_no_result_from_a_hung_or_dead_checker_and_survives_its_restart(self):
        server, script = self.start_server(lambda: time.sleep(60)), self.start_script()
        self.assertRaises(subprocess.TimeoutExpired, script.wait, 1)
        server.kill()
        self.assertRaises(subprocess.TimeoutExpired, script.wait, 1)
        self.start_server(lambda: False)
        self.assertEqual(script.wait(30), 1)

    def test_patroni_is_queried_directly_until_the_checker_is_installed(self):
        self.assertEqual(self.start_script().wait(30), 0)


unittest.main()
