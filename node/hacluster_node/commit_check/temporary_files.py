"""Cancels a query whose temporary files are about to fill the data disk.

`temp_file_limit` is fixed, so it cannot protect a disk that has little space left.
"""

import re
import shutil
import signal
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import psutil

# With more free space than this, no query is canceled.
AMPLE_BYTES = 5 << 30
# No query writes faster than half of this.
BYTES_PER_SECOND = 4 << 30


def cancel_largest_query(postmaster: psutil.Process, data: Path) -> None:
    """Cancels a query whose files take more space than is left."""
    free, directory = shutil.disk_usage(data).free, data / "base/pgsql_tmp"
    if free > AMPLE_BYTES:
        return
    sizes: Counter[int] = Counter()
    # A name has the ID of the query's process. A parallel query has a directory.
    for path in directory.rglob("*"):
        if owner := re.match(r"pgsql_tmp(\d+)\.", path.relative_to(directory).parts[0]):
            sizes[int(owner[1])] += path.stat().st_size
    for pid, size in sizes.most_common(1):
        if size > free and (backend := psutil.Process(pid)).ppid() == postmaster.pid:
            print(f"canceling the query of process {pid}: its temporary files would fill the disk", flush=True)
            backend.send_signal(signal.SIGINT)


def guard_disk(postmaster: psutil.Process, data: Path) -> None:
    """The less space is left, the more often it checks."""
    while postmaster.is_running():
        pause = 1.0
        # A query can end while its files are listed.
        with suppress(OSError, psutil.Error):
            pause = min(max(shutil.disk_usage(data).free / BYTES_PER_SECOND, 0.05), 1)
            cancel_largest_query(postmaster, data)
        time.sleep(pause)
