"""Usage: client.py NODE [URL]

Prints one JSON event per line, for at most 15 minutes. With a URL, the client inserts rows. Without one, it records
when the node's own server is a primary.
"""

import contextlib
import json
import os
import sys
import time
import uuid
from collections.abc import Callable

import psycopg2
from psycopg2.extensions import cursor as Cursor

END = time.monotonic() + 900


def record(kind: str, **fields: object) -> None:
    event = {"kind": kind, "node": sys.argv[1], "time": time.time(), **fields}
    os.write(1, json.dumps(event).encode() + b"\n")


def insert(cursor: Cursor) -> None:
    row = uuid.uuid4().hex
    cursor.execute("insert into acknowledged values (%s)", [row])
    record("write", row=row)


def observe_role(cursor: Cursor) -> None:
    cursor.execute("select pg_is_in_recovery()")
    if not cursor.fetchone()[0]:
        record("primary")


def repeat(url: str, action: Callable[[Cursor], None]) -> None:
    while time.monotonic() < END:
        with contextlib.suppress(psycopg2.Error), contextlib.closing(psycopg2.connect(url, connect_timeout=5)) as link:
            link.autocommit = True
            while time.monotonic() < END:
                action(link.cursor())
                time.sleep(0.25)
        time.sleep(0.25)


if len(sys.argv) > 2:
    repeat(sys.argv[2], insert)
else:
    repeat("dbname=postgres", observe_role)
