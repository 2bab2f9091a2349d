"""The WAL of a running member's history, and its delivery to a standby that has no connection."""

import os
import shutil
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure

from .wal import SegmentSize, parse_forks, parse_lsn

PARALLEL_COPIES = 4
# A standby requests a corrupt segment again and again.
MAX_REPEATS = 100
POSITION = """
select system_identifier::text, current_setting('data_directory'), bytes_per_wal_segment,
    case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end,
    case when pg_is_in_recovery()
        then greatest((select received_tli from pg_stat_wal_receiver), min_recovery_end_timeline, timeline_id)
        else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int end
from pg_control_system(), pg_control_init(), pg_control_recovery(), pg_control_checkpoint()
"""


class MissingWal(Failure):
    """Neither the member nor the archive has an intact segment."""


@dataclass(frozen=True)
class WalSource:
    system_id: str
    directory: Path
    size: SegmentSize
    timeline: int
    # The text of the timeline's history file.
    history: str
    end: int
    # Copies a segment from the archive, and returns whether the archive has it.
    fetch: Callable[[str, Path], bool]

    @classmethod
    def read(cls, connection: Any, fetch: Callable[[str, Path], bool]) -> "WalSource":
        """Describes the WAL of a server on this node, up to its current position."""
        with connection.cursor() as cursor:
            cursor.execute(POSITION)
            system_id, data, segment_bytes, end, timeline = cursor.fetchone()
        directory = Path(data, "pg_wal")
        history = (directory / f"{timeline:08X}.history").read_text(errors="replace") if timeline > 1 else ""
        return cls(system_id, directory, SegmentSize(segment_bytes), timeline, history, parse_lsn(end), fetch)

    def timeline_at(self, position: int) -> int:
        return next((parent for parent, end in parse_forks(self.history) if position <= end), self.timeline)

    def contains(self, timeline: int, position: int) -> bool:
        """Returns whether data at this position belongs to the history."""
        return position <= dict([*parse_forks(self.history), (self.timeline, self.end)]).get(timeline, -1)

    def name(self, number: int) -> str:
        """A segment in which a timeline begins is complete only on that timeline."""
        return self.size.name(f"{self.timeline_at((number + 1) * self.size.bytes):08X}", number)

    def copy(self, number: int, target: Path) -> None:
        try:
            shutil.copyfile(self.directory / self.name(number), target)
        except FileNotFoundError:
            if not self.fetch(self.name(number), target):
                raise MissingWal(f"the archive lacks WAL segment {self.name(number)}") from None


class WalFeed:
    """A directory from which a standby takes its WAL, and in which it marks the segment that it waits for.

    The standby replays only as far as it is fed, so it can be stopped between any two records without a restart.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.next: int | None = None
        # The position at which the segment that was supplied last has been cut off.
        self.cut = 0
        self.requests: Counter[tuple[int, int]] = Counter()

    def restore_command(self) -> str:
        return f'mv {self.directory}/%f "%p" 2>/dev/null || {{ : >{self.directory}/%f.wanted; false; }}'

    def describe(self, wal: WalSource, until: int) -> str:
        left = max(until - self.next * wal.size.bytes, 0) if self.next else 0
        return "replaying WAL" + (f": {left >> 20} MiB left" if left else "")

    def supply(self, wal: WalSource, until: int) -> bool:
        """Adds the next segments before `until`. Returns whether the standby has taken them all and waits for more."""
        size, last = wal.size.bytes, (until - 1) // wal.size.bytes
        markers = list(self.directory.glob("?" * 24 + ".wanted"))
        wanted = max((wal.size.number(marker.name) for marker in markers), default=None)
        for marker in markers:
            marker.unlink()
        waiting = {wal.size.number(file.name): file for file in self.directory.glob("?" * 24)}
        is_fed = wanted is not None and (wanted > last or (wanted == last and self.cut == until and not waiting))
        if wanted is not None and wanted not in waiting and not is_fed:
            self.next = wanted
            self.requests = Counter({(wanted, until): self.requests[wanted, until] + 1})
            if self.requests.total() > MAX_REPEATS:
                raise MissingWal(f"WAL segment {wal.name(wanted)} cannot be replayed")
            for number in [number for number in waiting if not wanted < number < wanted + 2 * PARALLEL_COPIES]:
                waiting.pop(number).unlink(missing_ok=True)
        if self.next is None or len(waiting) > PARALLEL_COPIES:
            return is_fed
        numbers = range(self.next, min(self.next + PARALLEL_COPIES, last + 1))

        def prepare(number: int) -> Path:
            file = self.directory / f"{wal.name(number)}.new"
            file.unlink(missing_ok=True)
            wal.copy(number, file)
            if number == last:
                os.truncate(file, until - last * size)
                os.truncate(file, size)
                self.cut = until
            owner = self.directory.stat()
            os.chown(file, owner.st_uid, owner.st_gid, follow_symlinks=False)
            return file

        with ThreadPoolExecutor(PARALLEL_COPIES) as pool:
            for file in pool.map(prepare, [number for number in numbers if number not in waiting]):
                file.with_suffix(".wanted").unlink(missing_ok=True)
                file.rename(file.with_suffix(""))
        self.next = max(self.next, numbers.stop)
        return is_fed
