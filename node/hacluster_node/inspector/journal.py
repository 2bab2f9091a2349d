"""Finds the events in the systemd journal. journalctl does the filtering, so memory use is constant."""

import json
import os
import re
import subprocess
from collections.abc import Iterator

from hacluster_node.common import Failure, execute
from hacluster_node.recorder.store import Json

# The messages of each source, by the kind of event. A pattern's group is the event's subject.
PATRONI = {
    "promoted": r"LOG:  selected new timeline ID: (\d+)",
    "new_timeline": r"LOG:  new target timeline is (\d+)",
    "streaming": r"LOG:  (?:re)?started (?:streaming WAL|WAL streaming) .* on timeline (\d+)",
    "crash": r"LOG:  [\w ]+ \(PID \d+\) was terminated by signal (\d+)",
    "archive_failed": r"LOG:  archive command failed",
    "disk_full": r"(?:PANIC|FATAL|ERROR):  could not .*: No space left on device",
    "not_running": r"WARNING: Postgresql is not running",
    "switchover": r"INFO: (?:switchover|manual failover): demoting myself",
    "dcs_lost": r"INFO: demot\w+ self because (?:DCS is not accessible|failed to update leader lock)",
    "promotion_declined": r"^leaving the promotion to another member",
    "commits_verified": r"^this member has every acknowledged commit",
    "rewind": r"INFO: running pg_rewind from [\w.-]+$",
    "cloned": r"INFO: replica has been created",
}
ETCD = {
    "etcd_alarm": r'"alarm raised","alarm":"(\w+)"',
    "etcd_alarm_ended": r'"alarm disarmed","alarm":"(\w+)"',
    "etcd_leader_lost": r"raft\.node: \w+ lost leader",
    "etcd_leader": r"raft\.node: \w+ (?:elected|changed) leader",
}
SYSTEMD = {
    "oom_kill": r"^(\S+): A process of this unit has been killed by the OOM killer",
    "unit_failed": r"^((?!hacluster-\d)\S+\.service): Failed with result",
    "patroni_stopped": r"^Stopping patroni\.service",
    "etcd_stopped": r"^Stopped etcd-patroni@",
}
KERNEL = {
    "oom_kill": r"ut of memory: Killed process \d+ \((.*?)\)",
    # The empty floppy and CD drives of virtual machines report errors too.
    "io_error": r"I/O error, dev (?!fd\d|sr\d)(\w+)",
}
FENCE = {
    "fenced": r"^released the leader lock of ([\w.-]+)",
    "not_fenced": r"^not releasing the leader lock of ([\w.-]+)",
}
COMMIT_CHECK = {
    "cannot_commit": r"^cannot commit since [\d.]+: (.*)",
    "cannot_commit_ended": r"^the failure of commits ended at",
    "replacement": r"^(killing PostgreSQL|keeping this primary), because",
    "vip_handover": r"^handing over to ([\w.-]+), because this node does not hold the VIP",
}
SOURCES = [
    (["_SYSTEMD_UNIT=hacluster-commit-check.service"], COMMIT_CHECK),
    (["_SYSTEMD_UNIT=pgbouncer-pause.service"], {"pooler_paused": r"^resuming PgBouncer, because no switchover"}),
    (["_SYSTEMD_UNIT=patroni-fence.service"], FENCE),
    (["_SYSTEMD_UNIT=patroni.service"], PATRONI),
    (["_COMM=etcd"], ETCD),
    (["_PID=1"], SYSTEMD),
    (["SYSLOG_IDENTIFIER=hacluster-run", "_UID=0"], {"run": r"^started: (.*)", "run_ended": r"^ended: (.*)"}),
    (["_SYSTEMD_UNIT=patroni-hand-back.service"], {"hand_back": r"Successfully switched over to \"(.*)\""}),
]
# The kernel log of a container has the faults of the whole machine, and is imported again at every boot.
if not os.path.exists("/run/systemd/container"):
    SOURCES.append((["_TRANSPORT=kernel"], KERNEL))
# Repeats of these events are merged unless there is a pause of this many seconds.
REPEATING = {"archive_failed": 150, "disk_full": 30, "io_error": 150, "unit_failed": 150, "not_running": 20}
MAX_EVENTS = 5000
SHUTDOWN = ("Shutting down", "Reached target shutdown.target", "Stopped target sysinit.target")
LOG_PREFIX = re.compile(r"^\d{4}-\d\d-\d\d .*?(?:LOG|INFO|WARNING|ERROR|FATAL|PANIC): +")
# Text after a line's first severity, or on a continuation line, can be a user's statement or data.
QUOTING = re.compile(r"^\t|\b(?:LOG|INFO|NOTICE|WARNING|ERROR|FATAL|PANIC|STATEMENT|QUERY|DETAIL|HINT|CONTEXT): ")


def entries(*arguments: str) -> Iterator[tuple[float, str]]:
    command = ["journalctl", "--quiet", "--output=json", "--output-fields=MESSAGE", "--case-sensitive", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as reader:
        assert reader.stdout and reader.stderr
        for entry in map(json.loads, reader.stdout):
            if isinstance(entry.get("MESSAGE"), str):
                yield int(entry["__REALTIME_TIMESTAMP"]) / 1e6, entry["MESSAGE"]
        # The status is also 1 if nothing matches.
        if (error := reader.stderr.read()) and reader.wait():
            raise Failure(error.decode(errors="replace").strip())


def search(matches: list[str], patterns: dict[str, str], since: float) -> Iterator[Json]:
    latest: dict[tuple[str, str], Json] = {}
    count = 0
    for at, message in entries(*matches, f"--since=@{since:.0f}", "--grep=" + "|".join(patterns.values())):
        for kind, pattern in patterns.items():
            if not (found := re.search(pattern, message)) or QUOTING.search(message, 0, found.start()):
                continue
            subject = "".join(found.groups())
            if own_time := kind.startswith("cannot_commit") and re.search(r"\d+\.\d", message):
                at = float(own_time[0])
            previous = latest.get((kind, subject))
            if previous and at - (previous.get("until") or previous["time"]) < REPEATING.get(kind, 0):
                previous["until"] = at
                continue
            if (count := count + 1) > MAX_EVENTS:
                raise Failure(f"more than {MAX_EVENTS} events; choose a later --since")
            latest[kind, subject] = {"time": at, "kind": kind, "subject": subject, "text": LOG_PREFIX.sub("", message)}
            yield latest[kind, subject]


def boots(since: float) -> Iterator[Json]:
    """Yields each boot, and the end of the boot before it."""
    listed = json.loads(execute("journalctl", "--list-boots", "--quiet", "--output=json").stdout)
    for previous, boot in zip([None, *listed], listed, strict=False):
        start = boot["first_entry"] / 1e6
        if start < since:
            continue
        if previous:
            tail = entries(f"_BOOT_ID={previous['boot_id']}", "_PID=1", "--lines=40")
            is_clean = any(text.startswith(SHUTDOWN) for _, text in tail)
            yield {
                "time": previous["last_entry"] / 1e6,
                "until": start,
                "kind": "shutdown" if is_clean else "power_loss",
            }
        yield {"time": start, "kind": "boot" if previous else "journal_start"}


def followed_leaders(since: float, until: float) -> list[Json]:
    pattern, period = (
        r"a secondary, and following a leader \((.*)\)",
        [f"--since=@{since:.6f}", f"--until=@{until:.6f}"],
    )
    found = entries("_SYSTEMD_UNIT=patroni.service", *period, f"--grep={pattern}")
    return [{"time": at, "kind": "following", "subject": re.findall(pattern, message)[0]} for at, message in found]
