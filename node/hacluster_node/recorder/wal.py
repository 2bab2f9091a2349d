"""Keeps the WAL that only this node has, and counts the transactions in it.

Runs as postgres before a rewind or a new clone. The optional argument is the connection string of the primary.
"""

import calendar
import os
import re
import shutil
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from pathlib import Path

from hacluster_node.postgres.wal import format_lsn, parse_forks, parse_lsn

from . import store
from .store import Json

KEPT = store.POSTGRES / "lost-wal"
ENVIRONMENT = {"LC_ALL": "C", "TZ": "UTC"}
OPEN_END = 1 << 64
RECORD = re.compile(r"rmgr: (\w+) .*?tx: +(\d+), lsn: (\S+), prev \S+, desc: (.*)")
COMMIT = re.compile(r"COMMIT(?:_PREPARED (\d+):)? (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(\.\d+)")
ROW_CHANGES = ("INSERT", "MULTI_INSERT", "UPDATE", "HOT_UPDATE", "DELETE")
# The files of the planner's statistics and their TOAST tables. An automatic ANALYZE is not lost work.
STATISTICS = ("/2619", "/2840", "/3429", "/3430")
# Stands for the relation of the commit check's empty transactions.
COMMIT_CHECK = "commit check"

# The timelines of a server's history, each with the position at which it ends.
Lineage = list[tuple[int, int]]


def parse_history(timeline: int, text: str) -> Lineage:
    return [*parse_forks(text), (timeline, OPEN_END)]


def diverged_ranges(own: Lineage, primary: Lineage) -> Iterator[tuple[int, int, int]]:
    """Yields the timeline, the start and the end of each part of `own` that the primary lacks."""
    start, ends, is_shared = 0, dict(primary), True
    for timeline, end in own:
        first = ends.get(timeline, start) if is_shared else start
        if first < end:
            yield timeline, first, end
        start, is_shared = end, is_shared and ends.get(timeline) == end


class Commits:
    """Counts the commits in the output of pg_waldump, by the relation files that they changed."""

    def __init__(self) -> None:
        self.open: defaultdict[str, set[str]] = defaultdict(set)
        self.relations: Counter[str] = Counter()
        self.count, self.first, self.last = 0, 0.0, 0.0

    def read(self, lines: Iterable[str], start: int, end: int) -> int:
        """Returns the position of the last record. Records before `start` only supply relations."""
        position = 0
        for record in filter(None, map(RECORD.match, lines)):
            manager, xid, position, description = record[1], record[2], parse_lsn(record[3]), record[4]
            if manager in ("Heap", "Heap2") and description.startswith(ROW_CHANGES):
                self.open[xid].update(re.findall(r"blkref #0: rel (\d+/\d+/\d+)", description))
            elif manager == "LogicalMessage" and 'prefix "hacluster-commit-check"' in description:
                self.open[xid].add(COMMIT_CHECK)
            elif manager == "Transaction" and (commit := COMMIT.match(description)):
                children = "".join(re.findall(r"subxacts:([ \d]+)", description)).split()
                relations = {one for xact in [commit[1] or xid, *children] for one in self.open.pop(xact, ())}
                is_internal = relations and all(one.endswith((*STATISTICS, COMMIT_CHECK)) for one in relations)
                if start <= position < end and not is_internal:
                    self.last = calendar.timegm(time.strptime(commit[2], "%Y-%m-%d %H:%M:%S")) + float(commit[3])
                    self.count, self.first = self.count + 1, self.first or self.last
                    self.relations.update(relations)
        return position


class DataDirectory:
    def __init__(self, path: Path) -> None:
        self.wal = path / "pg_wal"
        self.programs = Path("/usr/lib/postgresql", (path / "PG_VERSION").read_text().strip(), "bin")
        output = subprocess.check_output([self.programs / "pg_controldata", path], env=ENVIRONMENT, text=True)
        control = dict(re.findall(r"^(.*?): *(.*)", output, re.MULTILINE))
        self.segment_size = int(control["Bytes per WAL segment"])
        self.checkpoint = parse_lsn(control["Latest checkpoint location"])
        keys = ("Latest checkpoint's TimeLineID", "Min recovery ending loc's timeline")
        timeline = max(int(control[key]) for key in keys)
        history = (self.wal / f"{timeline:08X}.history").read_text() if timeline > 1 else ""
        self.lineage = parse_history(timeline, history)

    def segment(self, timeline: int, position: int) -> Path:
        return self.wal / f"{timeline:08X}{position >> 32:08X}{(position & 0xFFFFFFFF) // self.segment_size:08X}"

    def oldest_segment_from(self, timeline: int, position: int) -> int:
        """Returns the start of the segment with `position`, or of the next segment that has not been recycled."""
        wanted = self.segment(timeline, position).name
        later = [path.name for path in self.wal.glob(wanted[:8] + "?" * 16) if path.name >= wanted]
        name = min(later, default=wanted)
        return (int(name[8:16], 16) << 32) + int(name[16:], 16) * self.segment_size

    def lost_commits(self, primary: Lineage) -> tuple[Json, list[Path]]:
        """Returns a summary of the commits that the primary lacks, and their WAL segments."""
        commits, segments, is_complete = Commits(), [], True
        for timeline, start, end in diverged_ranges(self.lineage, primary):
            begin = self.oldest_segment_from(timeline, max(start - 1, 0))
            command = [f"{self.programs}/pg_waldump", "-p", str(self.wal), "-t", str(timeline), "-s", format_lsn(begin)]
            # pg_waldump always ends with an error at the end of the WAL.
            with subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=ENVIRONMENT, errors="replace"
            ) as dump:
                last = commits.read(dump.stdout or [], start, end)
            # The WAL is known to reach the last checkpoint, so an earlier end means that a segment is missing.
            is_complete &= begin <= start and last > 0 and (end != OPEN_END or last >= self.checkpoint)
            segments += [self.segment(timeline, at) for at in range(begin, last + 1, self.segment_size)]
        summary = {"transactions": commits.count, "first": commits.first, "last": commits.last}
        return summary | {"is_complete": is_complete, "tables": dict(commits.relations.most_common(100))}, segments


def delete_expired() -> None:
    for directory in KEPT.glob("*"):
        if directory.stat().st_mtime < time.time() - store.settings()["retention_days"] * store.DAY:
            shutil.rmtree(directory)


def keep(segments: list[Path], directory: Path, limit: int) -> int:
    """Copies the first segments that fit into the limit and half of the free space, and returns their number."""
    directory.mkdir(parents=True, exist_ok=True)
    used = sum(path.stat().st_size for path in directory.parent.glob("*/*"))
    room = min(limit - used, shutil.disk_usage(directory).free // 2)
    for count, segment in enumerate(segments):
        if (directory / segment.name).exists():
            continue
        room -= segment.stat().st_size
        if room < 0:
            return count
        with open(shutil.copyfile(segment, directory / "partial"), "rb") as copy:
            os.fsync(copy)
        (directory / "partial").rename(directory / segment.name)
    return len(segments)


def main(source: str = "") -> None:
    import psycopg2

    from . import member

    settings, data = store.settings(), DataDirectory(member.data_directory())
    login = {"dsn": source} if source else member.primary_login(",".join(settings["addresses"]))
    with closing(psycopg2.connect(connect_timeout=5, **login)) as connection, connection.cursor() as cursor:
        cursor.execute("select timeline_id from pg_control_checkpoint()")
        timeline = cursor.fetchone()[0]
        cursor.execute("select pg_read_binary_file(%s, 0, 1000000, true)", [f"pg_wal/{timeline:08X}.history"])
        history = bytes(cursor.fetchone()[0] or b"").decode(errors="replace")
    lost, segments = data.lost_commits(parse_history(timeline, history))
    lost |= {"segments": len(segments), "kept_segments": 0, "directory": ""}
    if lost["transactions"]:
        directory = KEPT / time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(lost["first"]))
        with suppress(OSError):
            lost["kept_segments"] = keep(segments, directory, settings["lost_wal_mib"] << 20)
            lost["directory"] = str(directory)
    if segments:
        text = f"found {lost['transactions']} transactions that the primary lacks"
        store.append(store.POSTGRES / "events", {"time": time.time(), "kind": "wal_kept", "text": text, "wal": lost})
        print(text)


if __name__ == "__main__":
    main(*sys.argv[1:])
