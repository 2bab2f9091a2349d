"""Tests the choice of WAL segments and snapshots for branches."""

import pwd
from pathlib import Path
from unittest import mock

from hacluster_node.postgres.wal import SegmentSize
from hacluster_node.postgres.wal_source import WalSource

with mock.patch("pwd.getpwnam", return_value=pwd.getpwuid(0)):
    from hacluster_node.branch.snapshots import Snapshot, worth_keeping

HISTORY = "1\t0/3000100\tno recovery target\n\n3\t0/5000000\tno recovery target\n"
WAL = WalSource("7", Path(), SegmentSize(), 4, HISTORY, 0x6000000, lambda *_: False)


def snapshot(time=0, system_id="7", timeline=1, position=0):
    return Snapshot(time, system_id, timeline, position, "", [])


def test_a_segment_is_read_from_the_timeline_that_completes_it():
    assert [WAL.name(number)[7] for number in range(2, 7)] == ["1", "3", "3", "4", "4"]


def test_a_snapshot_outside_the_history_is_not_used():
    assert snapshot(position=0x3000100).belongs_to(WAL)
    assert not snapshot(position=0x3000108).belongs_to(WAL)
    assert not snapshot(timeline=2).belongs_to(WAL)
    assert not snapshot(system_id="8").belongs_to(WAL)


def test_the_newest_snapshots_and_one_for_each_hour_are_kept():
    every_quarter_hour = [snapshot(minute * 60) for minute in range(0, 300, 15)]
    kept = worth_keeping(every_quarter_hour, 2, 290 * 60)
    assert [one.time // 60 for one in kept] == [120, 180, 240, 255, 270, 285]
    assert worth_keeping(every_quarter_hour[:1], 2, 10**6) == every_quarter_hour[:1]
