"""Managed by hacluster. Cancels a query whose temporary files are about to fill the data disk.

`temp_file_limit` is fixed, so it cannot protect a disk that has little space left.
"""

import re
import shutil
import signal
from collections import Counter
from pathlib import Path

import psutil

# With more free space than this, no query is canceled.
AMPLE_BYTES = 5 << 30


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
