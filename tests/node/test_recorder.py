"""Tests of the recorder's and the inspector's parsers."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from hacluster_node.inspector import journal
from hacluster_node.inspector.openpgp import keyring_expiry
from hacluster_node.recorder import member, wal
from hacluster_node.recorder import statements as recorder_statements
from hacluster_node.recorder import store as recorder_store
from hacluster_node.recorder.sql import without_strings


def record(manager, xid, position, description):
    return f"rmgr: {manager}  len (rec/tot): 1/ 1, tx:  {xid}, lsn: 0/{position:08X}, prev 0/0, desc: {description}"


class RecorderTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_the_pid_file_of_a_dead_server_does_not_make_a_primary(self):
        self.enterContext(mock.patch.object(member, "data_directory", return_value=self.directory))
        for pid, is_primary in [(os.getpid(), True), (1 << 23, False), (-os.getpgrp(), False)]:
            (self.directory / "postmaster.pid").write_text(f"{pid}\n/data\n")
            self.assertEqual(member.is_primary(), is_primary)

    def test_only_wal_after_the_fork_has_diverged(self):
        primary, end = wal.parse_history(3, "1\t0/10\treason\n"), wal.OPEN_END
        self.assertEqual(list(wal.diverged_ranges(primary, primary)), [])
        self.assertEqual(list(wal.diverged_ranges([(1, end)], primary)), [(1, 16, end)])
        self.assertEqual(list(wal.diverged_ranges([(1, 20), (2, end)], primary)), [(1, 16, 20), (2, 20, end)])

    def test_commits_include_subtransactions_and_prepared_transactions(self):
        at, commits = "1970-01-01 00:01:00.500000 UTC", wal.Commits()
        lines = [record("Heap", xid, xid, f"INSERT off: 1, blkref #0: rel 1/2/{xid} blk 0") for xid in range(1, 6)]
        lines.append(record("Transaction", 1, 9, f"COMMIT {at}"))
        lines.append(record("Transaction", 2, 10, f"COMMIT {at}; subxacts: 3; inval msgs: catcache 4"))
        lines.append(record("Heap", 6, 10, "UPDATE off: 1, blkref #0: rel 1/2/2619 blk 0"))
        lines.append(record("Transaction", 6, 10, f"COMMIT {at}"))
        lines.append(record("LogicalMessage", 7, 10, 'MESSAGE transactional, prefix "hacluster-commit-check"; payload'))
        lines.append(record("Transaction", 7, 10, f"COMMIT {at}"))
        lines.append(record("Transaction", 4, 11, f"ABORT {at}"))
        lines.append(record("Transaction", 0, 12, f"COMMIT_PREPARED 5: {at}"))
        self.assertEqual(commits.read(lines, 10, wal.OPEN_END), 12)
        self.assertEqual((commits.count, commits.first), (2, 60.5))
        self.assertEqual(sorted(commits.relations), ["1/2/2", "1/2/3", "1/2/5"])

    def test_the_size_limit_covers_all_incidents_and_a_retry_costs_nothing(self):
        segments = [self.directory / name for name in "abc"]
        for segment in segments:
            segment.write_text("0123456789")
        counts = [wal.keep(segments, self.directory / "kept" / name, 45) for name in ("one", "one", "two")]
        self.assertEqual(counts, [3, 3, 1])

    def test_counting_starts_at_the_oldest_segment_that_is_left(self):
        data = wal.DataDirectory.__new__(wal.DataDirectory)
        data.wal, data.segment_size = self.directory, 1 << 24
        for name in ("000000010000000000000002", "000000010000000100000005", "000000020000000000000007"):
            (self.directory / name).touch()
        self.assertEqual(data.oldest_segment_from(1, 0x2000028), 0x2000000)
        self.assertEqual(data.oldest_segment_from(1, 0x3000028), 0x105000000)

    def test_logged_statements_and_empty_drives_are_not_events(self):
        def kinds(patterns, message):
            with mock.patch.object(journal, "entries", return_value=[(1.0, message)]):
                return [event["kind"] for event in journal.search([], patterns, 0)]

        prefix, full = "2027-01-01 08:00:00.000 UTC [7] ", 'ERROR:  could not write "a": No space left on device'
        self.assertEqual(kinds(journal.PATRONI, prefix + full), ["disk_full"])
        for start in (f"{prefix}STATEMENT:  select '", f"{prefix}LOG:  duration: 9 ms  statement: select '", "\t'"):
            self.assertEqual(kinds(journal.PATRONI, start + full), [])
        self.assertEqual(kinds(journal.KERNEL, "I/O error, dev sda, sector 0"), ["io_error"])
        self.assertEqual(kinds(journal.KERNEL, "I/O error, dev fd0, sector 0"), [])

    def test_a_torn_record_does_not_hide_the_next(self):
        (self.directory / "1970-01-01.jsonl").write_bytes(b'\n{"time":1}\n{"ti\0\xff\n{"time":3}')
        self.assertEqual(list(recorder_store.read(self.directory, 0)), [{"time": 1}, {"time": 3}])

    def test_strings_and_comments_are_hidden(self):
        for quoted in ["'a''pw'", r"E'a\'pw'", "$x$ $$ pw $x$", "'pw", "$$pw", "-- it's\n'pw'", "/* pw */ ''"]:
            self.assertEqual(without_strings(f"""select $1, "it's", {quoted}"""), """select $1, "it's", '...'""")

    def test_counters_survive_a_reset_and_an_eviction(self):
        def snapshot(reset_at, calls):
            row = dict.fromkeys(recorder_statements.COUNTERS, calls)
            return {"time": 9, "reset_at": reset_at, "statements": {"a": row}}

        for after, calls in [(snapshot(0, 8), 3), (snapshot(1, 8), 8), (snapshot(0, 2), 2)]:
            self.assertEqual(recorder_statements.activity(snapshot(0, 5), after)["statements"][0]["calls"], calls)

    def test_expiry_of_real_keys(self):
        self.assertIsNone(keyring_expiry((Path(__file__).parents[2] / "templates/postgres/pgdg.asc.j2").read_bytes()))
        debian = Path("/usr/share/keyrings/debian-archive-bookworm-automatic.gpg").read_bytes()
        self.assertEqual(keyring_expiry(debian), 1926589461)
        self.assertRaises(ValueError, keyring_expiry, b"<html>")
