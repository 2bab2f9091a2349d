"""Inserts rows from a node until the file /run/stop-client exists, and prints each attempt as JSON.

Arguments: the node's name, the VIP and the primary's own address. The password is the input.
"""

import json
import os
import socket
import sys
import time
from contextlib import closing, suppress
from threading import Thread

import psycopg2

INSERT = "insert into rows values (%s) returning id, substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"
node, vip, primary = sys.argv[1:]
login = {"user": "app", "password": input(), "sslmode": "verify-full", "sslrootcert": "/etc/hacluster/pki/ca.crt"}
idle = []


def log(path, began, **result):
    os.write(
        1, json.dumps({"node": node, "path": path, "began": began, "ended": time.time(), **result}).encode() + b"\n"
    )


def insert(connection, path, began):
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute(INSERT, [time.time_ns()])
    row, timeline = cursor.fetchone()
    log(path, began, row=str(row), timeline=timeline)


def keep_inserting(path, host, pause, **options):
    while True:
        with suppress(psycopg2.Error, OSError):
            socket.create_connection((host, 5432), 0.1).close()
            with closing(psycopg2.connect(host=host, **options, **login)) as connection:
                while True:
                    insert(connection, path, time.time())
                    time.sleep(0.1)
        time.sleep(pause)


def insert_through_pooler():
    began = time.time()
    try:
        try:
            connection = idle.pop()
        except IndexError:
            connection = psycopg2.connect(host="127.0.0.1", port=6432, **login)
        insert(connection, "pooler", began)
        idle.append(connection)
    except psycopg2.Error as error:
        log("pooler", began, error=str(error))


# The first client retries quickly, to find when writes return. The second waits for any late acknowledgement.
timeouts = {"tcp_user_timeout": 2000, "keepalives_idle": 1, "keepalives_interval": 1}
Thread(target=keep_inserting, args=("vip", vip, 0.02), kwargs=timeouts, daemon=True).start()
Thread(target=keep_inserting, args=("direct", primary, 2), daemon=True).start()
for _ in range(4 * 2400):
    if os.path.exists("/run/stop-client"):
        break
    Thread(target=insert_through_pooler).start()
    time.sleep(0.25)
