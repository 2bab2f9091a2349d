"""Observes the WAL directory of a server."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path


class WalActivity:
    """Detects writes to the WAL without a connection, which a server that hangs would not accept."""

    def __init__(self, data: Path) -> None:
        self.directory = data / "pg_wal"
        self.written, self.segment = 0, ""

    def has_advanced(self, may_scan: bool = True) -> bool:
        """Returns whether a segment was written since the previous call. Only a scan finds a new segment."""
        before = self.written, self.segment
        with suppress(OSError):
            self.written = os.stat(self.segment).st_mtime_ns
        if may_scan and self.written == before[0]:
            with suppress(OSError, ValueError), os.scandir(self.directory) as entries:
                segments = (entry for entry in entries if len(entry.name) == 24)
                self.written, self.segment = max((entry.stat().st_mtime_ns, entry.path) for entry in segments)
        return (self.written, self.segment) != before
