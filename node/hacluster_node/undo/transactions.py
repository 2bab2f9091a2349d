"""Reads the committed transactions from the WAL with pg_waldump, newest first."""

import os
import re
import tempfile
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from hacluster_node.host_agent.process import AgentError, Progress, execute, run
from hacluster_node.postgres.wal import format_lsn, parse_lsn
from hacluster_node.postgres.wal_source import PARALLEL_COPIES, MissingWal, WalSource

# An undo logs a message with this prefix and the ID of the transaction that it reverses.
MARKER = "hacluster-undo"
SEGMENT_HEADER_BYTES = 40
MANAGERS = ["Heap", "Heap2", "Transaction", "Standby", "LogicalMessage", "XLOG"]
PLACE = r"tx: +(\d+), lsn: (\S+), prev (\S+), desc: "
OPERATION = r"(?:HOT_|MULTI_)?(INSERT|UPDATE|DELETE)(?:\+INIT)? (?:(?:ntuples: )?(\d+))?"
CHANGE = re.compile(rf"tx: +(\d+), [^d]*desc: {OPERATION}[^#\n]*#0: rel (\S+)")
CHANGED_PAGES = re.compile(rf"{PLACE}{OPERATION}[^#\n]*#0: rel (\S+) blk (\d+)(?:.*#1: rel \S+ blk (\d+))?")
COMMIT = re.compile(rf"rmgr: Transaction [^,]*/ *(\d+), {PLACE}COMMIT(?:_PREPARED (\d+):)? ([\d-]+ [\d:.]+) UTC(.*)")
LOCKS = re.compile(rf"rmgr: Standby [^,]*, {PLACE}LOCK (xid .*)")
UNDO = re.compile(rf'rmgr: LogicalMessage [^,]*, {PLACE}MESSAGE transactional, prefix "{MARKER} (\d+)"')
# Each of these records precedes all records of the transactions from the given ID on.
NEXT_XID = re.compile(r"desc: (?:RUNNING_XACTS nextXid |CHECKPOINT_SHUTDOWN .*?; xid \d+:)(\d+)")


class Record(NamedTuple):
    start: int
    previous: int


@dataclass
class Transaction:
    xid: int
    # Its own ID, and those of the subtransactions that were not rolled back.
    xids: set[str]
    time: float
    commit: Record
    commit_bytes: int
    # The numbers of the files that the commit has deleted.
    deleted_files: set[int]
    # The number of rows by operation and file. A file is named TABLESPACE/DATABASE/NUMBER.
    rows: Counter[tuple[str, str]] = field(default_factory=Counter)
    # The first record of each exclusive lock, by database and relation.
    locks: dict[tuple[int, int], Record] = field(default_factory=dict)
    undoes: int | None = None
    undone_by: int | None = None
    # These two are collected only for the transaction that `find` returns.
    pages: defaultdict[str, set[int]] = field(default_factory=lambda: defaultdict(set))
    start: int = 0


def precedes(one: int, other: int) -> bool:
    """Transaction IDs wrap around."""
    return (one - other) % (1 << 32) >= 1 << 31


class TransactionReader:
    def __init__(self, wal: WalSource, waldump: str, version: int, scratch: Path, progress: Progress) -> None:
        self.wal, self.waldump, self.scratch, self.progress = wal, waldump, scratch, progress
        # PostgreSQL 14 accepts only one resource manager.
        self.filters = [f"--rmgr={name}" for name in MANAGERS if version > 14]
        # The transactions whose earlier records are still to be read, by each of their IDs.
        self.open: dict[str, Transaction] = {}
        self.undone: dict[int, int] = {}
        self.next_xid: int | None = None
        self.is_exhausted = False

    def since(self, time: float) -> Generator[list[Transaction], None, None]:
        """Yields the transactions that have committed since `time`, as soon as all their records are read."""
        is_early_enough = False
        for text in self._dumps():
            commits = self._read(text, not is_early_enough)
            is_early_enough |= any(one.time < time for one in commits)
            self.open = {xid: one for xid, one in self.open.items() if one.time >= time}
            yield self._complete()
            if is_early_enough and not self.open:
                return

    def find(self, xid: int) -> Transaction:
        found = None
        for text in self._dumps():
            found = found or next((one for one in self._read(text, True, False) if one.xid == xid), None)
            self._complete()
            if found:
                self.open = dict.fromkeys(found.xids, found)
                self._read(text, False)
                self._read_pages(text, found)
            if self.next_xid is not None and not precedes(xid, self.next_xid):
                if not found:
                    raise AgentError(f"transaction {xid} has not committed a change in this history of the cluster")
                found.undone_by = self.undone.get(xid)
                return found
        raise AgentError(f"transaction {xid} began before the oldest WAL of this PostgreSQL version that is kept")

    def _read(self, text: str, with_commits: bool, with_changes: bool = True) -> list[Transaction]:
        """Adds the records of a dump to the open transactions, and returns those that commit in it."""
        commits = [self._parse_commit(*fields) for fields in COMMIT.findall(text)] if with_commits else []
        self.open |= {xid: one for one in commits for xid in one.xids}
        if horizon := NEXT_XID.search(text):
            self.next_xid = int(horizon[1])
        for xid, _, _, undone in UNDO.findall(text):
            if xid in self.open:
                self.open[xid].undoes = int(undone)
                self.undone[int(undone)] = self.open[xid].xid
        if not with_changes:
            return commits
        for (xid, operation, rows, file), records in Counter(CHANGE.findall(text)).items():
            if xid in self.open:
                self.open[xid].rows[operation, file] += records * int(rows or 1)
        for _, start, previous, locks in reversed(LOCKS.findall(text)):
            for xid, database, relation in re.findall(r"xid (\d+) db (\d+) rel (\d+)", locks):
                if xid in self.open:
                    self.open[xid].locks[int(database), int(relation)] = Record(parse_lsn(start), parse_lsn(previous))
        return commits

    def _parse_commit(self, *fields: str) -> Transaction:
        length, own, start, previous, prepared, time, details = fields
        children = "".join(re.findall(r"; subxacts:([ \d]+)", details)).split()
        files = "".join(re.findall(r"; rels:([^;]+)", details)).split()
        return Transaction(
            int(prepared or own),
            {prepared or own, *children},
            datetime.fromisoformat(time).replace(tzinfo=UTC).timestamp(),
            Record(parse_lsn(start), parse_lsn(previous)),
            int(length),
            {int(file.rpartition("/")[2]) for file in files},
        )

    def _read_pages(self, text: str, transaction: Transaction) -> None:
        starts = [transaction.start or transaction.commit.start, *(lock.start for lock in transaction.locks.values())]
        first = None
        for record in CHANGED_PAGES.finditer(text):
            if record[1] in transaction.xids:
                first = first or record[2]
                transaction.pages[record[6]].update(map(int, filter(None, (record[7], record[8]))))
        transaction.start = min(starts + ([parse_lsn(first)] if first else []))

    def _complete(self) -> list[Transaction]:
        horizon = self.next_xid
        done = {one.xid: one for one in self.open.values() if horizon is not None and not precedes(one.xid, horizon)}
        self.open = {xid: one for xid, one in self.open.items() if one.xid not in done}
        for transaction in done.values():
            transaction.undone_by = self.undone.get(transaction.xid)
        return sorted(done.values(), key=lambda one: one.commit, reverse=True)

    def _dumps(self) -> Iterator[str]:
        """Yields pg_waldump's output for a few segments at a time, from the newest back to the oldest."""
        size, end = self.wal.size.bytes, self.wal.end
        first, count = (end - 1) // size + 1, 1
        with tempfile.TemporaryDirectory(dir=self.scratch) as directory, ThreadPoolExecutor(PARALLEL_COPIES) as pool:
            # pgBackRest runs as the owner of the WAL.
            os.chown(directory, self.wal.directory.stat().st_uid, -1)

            def path(number: int) -> Path:
                """pg_waldump reads only one timeline."""
                return Path(directory, self.wal.size.name("00000001", number))

            def fetch(number: int) -> bool:
                with suppress(MissingWal):
                    self.wal.copy(number, path(number))
                return path(number).exists()

            def command(start: int, stop: int) -> list[str]:
                # pg_waldump reads a stale record if it must stop just behind the header of a segment.
                stop -= SEGMENT_HEADER_BYTES * (stop % size == SEGMENT_HEADER_BYTES)
                return [self.waldump, "-p", directory, "-t", "1", "-s", format_lsn(start), "-e", format_lsn(stop)]

            def dump(start: int, stop: int) -> str:
                return run(command(start, stop) + self.filters, env={"TZ": "UTC", "LC_ALL": "C"})

            while not self.is_exhausted:
                numbers = range(first - 1, max(first - 1 - count, 0), -1)
                self.is_exhausted = not numbers
                ranges = []
                for number, is_present in zip(numbers, list(pool.map(fetch, numbers)), strict=True):
                    self.is_exhausted |= not is_present
                    if self.is_exhausted:
                        break
                    # A record that crosses into the next segment is read with the segment in which it begins.
                    if record := re.search(r"lsn: (\S+),", execute([*command(number * size, end), "-n1"]).stdout):
                        ranges.append((parse_lsn(record[1]), end))
                        end = ranges[-1][0]
                first, count = first - count, PARALLEL_COPIES
                self.progress(f"reading the WAL before {format_lsn(end)}")
                yield from pool.map(lambda span: dump(*span), ranges)
                for file in Path(directory).iterdir():
                    if self.wal.size.number(file.name) > end // size:
                        file.unlink()
        self.is_exhausted = True
