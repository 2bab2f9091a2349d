"""Keeps more clients connecting than a server accepts. Arguments: the address and the seconds. Input: the password."""

import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg2

CLIENTS = 150
address, deadline, password = sys.argv[1], time.monotonic() + int(sys.argv[2]), input()


def connect_repeatedly(_):
    counts = Counter()
    while time.monotonic() < deadline:
        try:
            with closing(psycopg2.connect(host=address, user="app", password=password, connect_timeout=30)) as server:
                server.cursor().execute("select pg_sleep(20), count(*) from generate_series(1, 100000)")
            counts["served"] += 1
        except psycopg2.Error as error:
            counts["refused" if "connection slots" in str(error) or "too many" in str(error) else "failed"] += 1
            time.sleep(0.1)
    return counts


with ThreadPoolExecutor(CLIENTS) as pool:
    total = sum(pool.map(connect_repeatedly, range(CLIENTS)), Counter())
print(f"connections: {total['served']} served, {total['refused']} refused and {total['failed']} failed")
