"""Writes through PgBouncer on four connections, until the file `stop` exists or half an hour has passed.

Prints `ok ID SECONDS` for each commit, and `error MESSAGE` for each failure. The argument is the connection string.
"""

import os
import sys
import threading
import time

import psycopg2

STATEMENT = """
with counted as (update counters set total = total + 1 where id = %s)
insert into orders (note) values ('written under load') returning id
"""


def write(number):
    deadline, link = time.monotonic() + 1800, None
    while not os.path.exists("stop") and time.monotonic() < deadline:
        started = time.monotonic()
        try:
            link = link or psycopg2.connect(sys.argv[1])
            link.autocommit = True
            cursor = link.cursor()
            cursor.execute(STATEMENT, [number])
            line = f"ok {cursor.fetchone()[0]} {time.monotonic() - started:.2f}"
        except psycopg2.Error as error:
            line, link = f"error {time.strftime('%T')} {' '.join(str(error).split())}", None
        print(f"{line}\n", end="", flush=True)
        time.sleep(0.1)


for number in range(4):
    threading.Thread(target=write, args=[number]).start()
