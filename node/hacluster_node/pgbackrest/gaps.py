"""Finds WAL segments that an archive lacks. Recovery cannot pass such a gap, and pgBackRest does not check for it."""

from collections.abc import Iterator

from hacluster_node.common import Json
from hacluster_node.postgres.wal import SegmentSize


def find_gaps(backups: list[Json], archived: list[str], size: SegmentSize, has_regions: bool) -> Iterator[str]:
    """Describes the gaps since the first of `backups`. `archived` has the sorted segments of the same database."""

    def describe(timeline: str, first: int, last: int) -> str:
        return "the archive lacks " + " to ".join(size.name(timeline, number) for number in sorted({first, last}))

    first = min(size.number(backup["first_wal"]) for backup in backups)
    timeline, previous, reached = "", first - 1, first - 1
    for name in (name for name in archived if size.number(name) >= first):
        number = size.number(name)
        # A timeline may fork at any position that an earlier one has reached, here or in another region's repository.
        if name[:8] != timeline:
            previous = number if has_regions and timeline else reached
        if number > previous + 1:
            yield describe(name[:8], previous + 1, number - 1)
        timeline, previous, reached = name[:8], number, max(reached, number)
    newest = max(backups, key=lambda backup: size.number(backup["last_wal"]))
    if reached < (last := size.number(newest["last_wal"])):
        yield describe(newest["first_wal"][:8], reached + 1, last)
