"""Positions in the WAL, timeline histories, and the names of WAL segments."""

import re
from collections.abc import Iterable
from typing import NamedTuple


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


def parse_forks(history: str) -> list[tuple[int, int]]:
    """Returns the ancestors in a history file, each with the position at which it ends."""
    return [(int(parent), parse_lsn(end)) for parent, end in re.findall(r"^(\d+)\s+(\S+)", history, re.MULTILINE)]


class SegmentSize(NamedTuple):
    bytes: int = 16 << 20

    @classmethod
    def infer(cls, samples: Iterable[tuple[str, str]]) -> "SegmentSize":
        """Each sample is a position and the name of the segment that contains it."""
        known = [(parse_lsn(position), name) for position, name in samples]
        sizes = (cls(1 << bits) for bits in (24, *range(20, 31)))
        return next((size for size in sizes if all(size.number(name) == at // size.bytes for at, name in known)), cls())

    def number(self, name: str) -> int:
        """Counts the segments from the beginning of the WAL."""
        return (int(name[8:16], 16) << 32) // self.bytes + int(name[16:24], 16)

    def name(self, timeline: str, number: int) -> str:
        return "{}{:08X}{:08X}".format(timeline, *divmod(number, (1 << 32) // self.bytes))
