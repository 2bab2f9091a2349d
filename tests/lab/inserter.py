# An application that writes: an insert every 100 ms through the VIP, each on a
# new TLS connection, whether or not the ones before were answered. Prints
# "ID ANSWERED ASKED SAID" for every insert the server acknowledged in time: two
# times, and the number that the statement returned, or 0. Ends by itself.
# usage: python3 inserter.py STOP_FILE FIRST_ID COUNT; the target is in $TARGET, what it
# says there in $STATEMENT, the seconds it waits in $PATIENCE
import os
import sys
import threading
import time

import psycopg2

STOP, FIRST, COUNT = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
EVERY, PATIENCE = 0.1, float(os.environ["PATIENCE"])
# A server that is gone is noticed also where nothing says so.
TARGET = os.environ["TARGET"]
# PgBouncer refuses this startup option, because it cannot apply it to a pooled connection.
if "port=6432" not in TARGET:
    TARGET += " options='-c statement_timeout=2000'"
TARGET += (
    " tcp_user_timeout=3000"
    " keepalives_idle=1 keepalives_interval=1 keepalives_count=2"
)
# The number of connections that stay open for later inserts.
POOL_SIZE = 4 if os.environ.get("REUSE_CONNECTIONS") == "true" else 0
pool = []


def connect():
    try:
        return pool.pop()
    except IndexError:
        return psycopg2.connect(TARGET)


def insert(number):
    start, asked = time.monotonic(), time.time()
    try:
        link, at = connect(), None
        try:
            link.autocommit = True
            cursor = link.cursor()
            cursor.execute(os.environ["STATEMENT"], {"id": number})
            said = cursor.fetchone()[0] if cursor.description else 0
            at = time.time()
        finally:
            if at and len(pool) < POOL_SIZE:
                pool.append(link)
            else:
                link.close()
    except psycopg2.Error:
        return
    if time.monotonic() - start < PATIENCE:
        print(f"{number} {at:.6f} {asked:.6f} {said}\n", end="", flush=True)


tick = time.monotonic()
for number in range(FIRST, FIRST + COUNT):
    if os.path.exists(STOP):
        break
    threading.Thread(target=insert, args=(number,), daemon=True).start()
    tick += EVERY
    time.sleep(max(0.0, tick - time.monotonic()))
end = time.monotonic() + PATIENCE
while threading.active_count() > 1 and time.monotonic() < end:
    time.sleep(0.05)
os._exit(0)
