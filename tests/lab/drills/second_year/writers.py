"""Inserts rows through each given connection string until the file `stop` exists, and prints a summary.

`late` counts the commits that a primary acknowledged after a later one had, and `overlap` is the duration of that.
"""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import psycopg2

INSERT = "insert into rows values (%s) returning id, substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"
DEADLINE = time.monotonic() + 1800
commits = []


def is_running():
    time.sleep(0.05)
    return time.monotonic() < DEADLINE and not Path("stop").exists()


def write(target):
    while is_running():
        with suppress(psycopg2.Error), closing(psycopg2.connect(target)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            while is_running():
                cursor.execute(INSERT, [time.time_ns()])
                commits.append((time.time(), *cursor.fetchone()))


with ThreadPoolExecutor() as pool:
    list(pool.map(write, sys.argv[1:]))
timelines = {timeline for *_, timeline in commits}
takeover = min(at for at, _, timeline in commits if timeline == max(timelines))
late = [at - takeover for at, _, timeline in commits if timeline < max(timelines) and at > takeover]
reader = psycopg2.connect(sys.argv[1]).cursor()
reader.execute("select id from rows")
lost = {row for _, row, _ in commits} - {row for (row,) in reader}
summary = {"commits": len(commits), "timelines": len(timelines), "lost": len(lost), "late": len(late)}
print(json.dumps(summary | {"overlap": round(max(late, default=0), 1)}))
