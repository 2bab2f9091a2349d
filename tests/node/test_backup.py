"""Tests of the backup program, with a stand-in for pgBackRest that prints prepared files and logs its arguments."""

import json
import os
import re
import time
from unittest import mock

import pytest

from hacluster_node import common
from hacluster_node.pgbackrest import backup, info, restore_test, status

PGBACKREST = """#!/bin/sh
cd "$(dirname "$0")"
echo "$*" >>log
case "$*" in
*" info") test ! -e hangs || exec sleep 20; cat info ;;
*repo-ls*archive/*) cat archive ;;
*repo-ls*) echo backup.manifest ;;
server-ping*) ! grep -qsF -- "$3" down ;;
*--reset-pg*" backup") ! test -e slow || exit 56 ;;
*verify) cat verify ;;
*--type=incr*) test "$(grep -c ' backup$' log)" -gt "$(cat failures)" || { cat error; exit "$(cat status)"; } ;;
*" backup") ! { cat lock && rm lock; } 2>/dev/null || exit 50 ;;
esac
"""
SERVERS = [
    {"number": n + 1, "name": f"node{n}", "host": f"node{n}", "address": f"192.168.15.10{n}", "port": 8432}
    for n in (1, 2)
]
SETTINGS = {"node": "nas", "cluster": "cold", "is_repository_host": True, "has_regions": False, "sftp_user": None}
SETTINGS |= {
    "retention_days": 30,
    "timescaledb_marker": None,
    "rest_port": 8008,
    "members": SERVERS,
    "servers": SERVERS,
}
OLD, FIRST, LAST, NEXT = (f"00000001{number:016X}" for number in (3, 0xFE, 0xFF, 1 << 32))
FORKED, LATER = (f"00000002{number:016X}" for number in (1 << 32, (1 << 32) + 1))
VALID = """  archiveId: 17-1, total WAL checked: 4, total valid WAL: 4
  backup: 0F, status: valid, total files checked: 9, total valid files: 9
"""
CORRUPT = VALID.replace("status: valid", "status: invalid")


def info_of(*backups, first=FIRST, start="0/FE000028"):
    """Each backup is its age in days, which is also its label, and whether it has page checksum errors."""

    def describe(age, is_damaged):
        fields = {"label": f"{age}F", "type": "full", "database": {"id": 1}, "error": is_damaged}
        fields |= {"archive": {"start": first, "stop": first}, "lsn": {"start": start}}
        fields |= {"timestamp": {"stop": int(time.time()) - age * 86400 - 7200}}
        return fields | {"error-list": ["base/5/16384"] * is_damaged}

    databases = [{"id": 1, "version": "17", "system-id": 7}]
    return json.dumps([{"backup": [describe(*one) for one in backups], "db": databases, "status": {"code": 0}}])


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Returns a function that runs the program, and returns whether it succeeded, its output and pgBackRest's calls."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(time, "sleep", lambda _: None)
    monkeypatch.setattr(backup, "SETTINGS", tmp_path / "settings")

    def run(command, archive=(FIRST,), settings=None, **files):
        for file in tmp_path.iterdir():
            file.unlink()
        listing = "".join(f"17-1/{name[:16]}/{name}-c348.gz\n" for name in archive)
        defaults = {
            "info": info_of((0, False)),
            "verify": VALID,
            "archive": listing,
            "pgbackrest": PGBACKREST,
            "log": "",
            "status": "57",
        }
        for name, text in (defaults | files | {"settings": json.dumps(SETTINGS | (settings or {}))}).items():
            (tmp_path / name).write_text(text)
        (tmp_path / "pgbackrest").chmod(0o755)
        status = backup.main(command.split())
        return status == 0, "".join(capsys.readouterr()), (tmp_path / "log").read_text().splitlines()

    return run


def has_expired(calls):
    return any(call.endswith(" expire") for call in calls)


def test_a_backup_does_not_wait_for_an_unreachable_member(run):
    def backups(**files):
        return [call for call in run("diff", **files)[2] if call.endswith(" backup")]

    whole = "--stanza=cold --type=diff --no-expire-auto backup"
    without = whole.replace("--type", "--reset-pg3-host --pg3-socket-path=/unreachable --type")
    assert backups() == [whole]
    assert backups(down="192.168.15.102") == [without]
    assert backups(down="192.168.15.102", slow="") == [without, whole]


@pytest.mark.parametrize(
    ("timelines", "failures", "expected"),
    [
        ([1, 2, 2, 2], 1, (True, 2)),
        ([1, None, 2, 2], 1, (True, 2)),
        ([1, 1], 1, (False, 1)),
        ([None, None], 1, (False, 1)),
        ([1, 2, 2, 2, 3, 3], 9, (False, 3)),
    ],
)
def test_a_backup_is_repeated_only_if_its_primary_has_changed(run, monkeypatch, timelines, failures, expected):
    states = iter({"postmaster_start_time": "", "timeline": timeline} if timeline else {} for timeline in timelines)
    monkeypatch.setattr(backup, "request_members", lambda *_: [{}, next(states)])
    has_succeeded, _, calls = run("incr", failures=str(failures))
    assert (has_succeeded, sum(call.endswith(" backup") for call in calls)) == expected


@pytest.mark.parametrize(("trigger", "expected"), [("TRIGGER_UNIT", (True, 3)), ("OTHER", (False, 1))])
def test_only_a_scheduled_backup_waits_for_a_starting_server(run, monkeypatch, trigger, expected):
    monkeypatch.setenv(trigger, "pgbackrest-full.timer")
    monkeypatch.setattr(backup, "request_members", lambda *_: [{"postmaster_start_time": "", "timeline": 1}])
    has_succeeded, _, calls = run("incr", failures="2", error="unable to find primary cluster", status="56")
    assert (has_succeeded, sum(call.endswith(" backup") for call in calls)) == expected


def test_a_scheduled_backup_to_a_bucket_waits_until_a_node_is_the_primary(run, monkeypatch):
    states = [{}, {}, {}, {}, {"timeline": 2}]
    monkeypatch.setenv("TRIGGER_UNIT", "pgbackrest-full.timer")
    monkeypatch.setattr(backup, "request_members", lambda *_: [states.pop(0)])
    monkeypatch.setattr(backup, "local_stanzas", lambda _: [] if states else ["cold"])
    _, _, calls = run("incr", settings={"is_repository_host": False}, failures="0")
    assert sum(call.endswith(" backup") for call in calls) == 1


def test_a_backup_waits_for_the_checkpoint_of_a_promoted_primary(run):
    error = "ERROR: [058]: WAL timeline 2 does not match pg_control timeline 1"
    has_succeeded, _, calls = run("incr", failures="4", error=error)
    assert (has_succeeded, sum(call.endswith(" backup") for call in calls)) == (True, 5)


@pytest.mark.parametrize(
    ("archive", "gap"),
    [
        ([OLD, FIRST, LAST, NEXT, FORKED, LATER], None),
        ([FIRST, LAST, FORKED, LATER], None),
        ([FIRST, NEXT, FORKED], LAST),
        ([OLD, FIRST, LATER], f"0000000200000000000000FF to {FORKED}"),
        ([OLD, LAST], FIRST),
        ([OLD], FIRST),
    ],
)
def test_missing_wal_segments_are_reported(run, archive, gap):
    assert run("verify", archive)[:2] == (not gap, "cold:\n" + (f"cold: the archive lacks {gap}\n" if gap else ""))


def test_the_wal_before_a_timeline_may_be_in_another_region(run):
    assert run("verify cold", [FIRST, LATER], {"has_regions": True})[:2] == (True, "cold:\n")


@pytest.mark.parametrize("bits", range(20, 31))
def test_gaps_are_found_with_every_segment_size(run, bits):
    count = 1 << (32 - bits)
    first, last, following = ("00000001{:08X}{:08X}".format(*divmod(n, count)) for n in (count - 2, count - 1, count))
    described = info_of((0, False), first=first, start=f"0/{((count - 2) << bits) + 0x28:X}")
    assert run("verify", [first, last, following], info=described)[1] == "cold:\n"
    assert run("verify", [first, following], info=described)[1] == f"cold:\ncold: the archive lacks {last}\n"
    assert info.parse_stanzas(described)[0]["databases"][0]["segment_size"] == 1 << bits


@pytest.mark.parametrize(
    ("action", "archive", "verify", "problem"),
    [
        ("full", [FIRST, LAST], VALID, ""),
        ("full", [FIRST, LAST], CORRUPT, "the backup 0F is corrupt"),
        (
            "full",
            [FIRST, LAST],
            VALID.replace("valid WAL: 4", "valid WAL: 3"),
            "1 of 4 archived WAL segments are corrupt",
        ),
        ("full", [LAST], VALID, f"the archive lacks {FIRST}"),
        ("full", [FIRST, LAST], "No usable backup.info file", "no backup can be read"),
        ("expire", [FIRST, LAST], CORRUPT, "nothing was removed"),
        ("expire", [LAST], VALID, "nothing was removed"),
        ("expire", [FIRST, LAST], CORRUPT.replace("0F", "7F") + VALID, ""),
    ],
)
def test_old_backups_expire_only_if_a_valid_one_remains(run, action, archive, verify, problem):
    succeeded, output, calls = run(action, archive, verify=verify)
    assert problem in output
    assert succeeded == has_expired(calls) == (not problem)
    assert any("expire --set=7F" in call for call in calls) == (action == "expire" and not problem)


@pytest.mark.parametrize("action", ["full", "diff", "verify"])
def test_a_backup_with_damaged_pages_fails_and_expires_nothing(run, action):
    succeeded, output, calls = run(action, info=info_of((40, False), (0, True)))
    assert "0F has page checksum errors in base/5/16384" in output
    assert not succeeded and not has_expired(calls)


def test_a_clock_that_is_behind_the_backups_expires_nothing(run):
    succeeded, output, calls = run("full", info=info_of((-1, False)))
    assert "ahead of this node's clock" in output
    assert not succeeded and not has_expired(calls)


@pytest.mark.parametrize("command", ["full", "expire", "expire-copy 30 --stanza=cold"])
@pytest.mark.parametrize(
    ("backups", "days"),
    [
        ([(47, False), (40, False), (33, True), (0, False)], ["41"]),
        ([(47, False), (40, True), (33, False), (0, False)], []),
        ([(40, False), (20, True), (0, False)], []),
        ([(40, True), (33, True), (0, False)], []),
    ],
)
def test_a_damaged_backup_never_replaces_a_good_one_at_the_start_of_the_retention_period(run, command, backups, days):
    succeeded, _, calls = run(command, info=info_of(*backups))
    assert succeeded and has_expired(calls[-1:])
    assert re.findall(r"--repo1-retention-full=(\d+)", calls[-1]) == days


def test_only_superseded_damaged_backups_are_removed_early(run):
    succeeded, _, calls = run("expire", info=info_of((28, True), (21, False), (14, True), (7, True), (0, True)))
    assert succeeded and re.findall(r"expire --set=(\w+)", " ".join(calls)) == ["14F", "7F"]


@pytest.mark.parametrize(
    ("error", "expected"), [("Resource temporarily unavailable", (True, 2)), ("Permission denied", (False, 1))]
)
def test_a_backup_waits_only_for_a_running_one(run, error, expected):
    succeeded, _, calls = run("diff", lock=error)
    assert (succeeded, sum(call.endswith(" backup") for call in calls)) == expected


def test_an_upgrade_reads_the_new_data_on_its_node(run):
    assert run("upgraded cold nas /new")[2] == [
        "--stanza=cold --no-online --reset-pg1-host --pg1-path=/new stanza-upgrade"
    ]
    assert "--pg1-host=node2 --pg1-host-type=tls --pg1-host-port=8432" in run("upgraded cold node2 /new")[2][0]
    assert run("upgraded cold node2 /new", settings={"is_repository_host": False, "servers": []})[2] == []


def test_a_hanging_repository_does_not_hide_earlier_problems(run, monkeypatch, capsys):
    run("ours", hangs="")
    monkeypatch.setattr(status, "QUERY_SECONDS", 1)
    monkeypatch.setattr(status, "postgres_account", dict)
    monkeypatch.setattr(status, "report_member", lambda *_: print("wrong archiving"))
    with pytest.raises(SystemExit, match=r"^$"):
        status.main(SETTINGS | {"data": "/data", "takes_backups": True})
    assert capsys.readouterr().out == "wrong archiving\nincomplete\n"


@pytest.mark.parametrize(
    ("errors", "cause"),
    [
        ("", "the repository is unreachable"),
        ("103\nunable to find a valid repository:\nrepo1: [HostConnectError] refused", "[HostConnectError] refused"),
        ("45\nraised from local-1 protocol: WAL file 'A' already exists\n    [Retry]", "WAL file 'A' already exists"),
    ],
)
def test_failed_archiving_is_reported_with_its_cause(errors, cause):
    assert status.push_failure(errors) == cause


@pytest.mark.parametrize("verify", [VALID, "No usable backup.info file"])
def test_an_unreadable_repository_expires_nothing_and_says_so(run, verify):
    info = json.dumps([{"backup": [], "db": [], "status": {"code": 99, "message": "unable to load info file"}}])
    succeeded, output, calls = run("expire", info=info, verify=verify)
    assert "cold: nothing was removed" in output and "unable to load info file" in output
    assert not succeeded and not has_expired(calls)


def test_a_scheduled_restore_test_waits_for_the_repository(monkeypatch):
    labels = ["", "", "0F", "0F"]
    monkeypatch.setenv("TRIGGER_UNIT", "pgbackrest-test.timer")
    monkeypatch.setattr(common, "attempts", lambda *_: range(9))
    monkeypatch.setattr(restore_test, "newest_backup", lambda _: labels.pop(0))
    monkeypatch.setattr(restore_test, "execute", lambda *_: None)
    monkeypatch.setattr(restore_test, "start", mock.Mock(side_effect=InterruptedError))
    with pytest.raises(InterruptedError):
        restore_test.test("cluster", {"stanza": "cold", "port": 5432})
    assert labels == []
