"""Writes through the lab's VIP ten times a second and prints the time of each commit, until a file exists."""

import contextlib
import os
import sys
import time

import psycopg2

TARGET = "host=192.168.15.200 user=postgres dbname=postgres connect_timeout=2 tcp_user_timeout=1000"

while not os.path.exists(sys.argv[1]):
    with contextlib.suppress(psycopg2.Error), contextlib.closing(psycopg2.connect(TARGET)) as connection:
        connection.autocommit = True
        while not os.path.exists(sys.argv[1]):
            connection.cursor().execute("insert into probe values (now())")
            print(time.time(), flush=True)
            time.sleep(0.1)
    time.sleep(0.1)
