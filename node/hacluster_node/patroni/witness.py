# Tells `hacluster drill` what this host sees. Five times a second: L (its PostgreSQL leads),
# S (it streams), s (it does not) or - (it does not answer). And `W NUMBER` for each row that the
# cluster's address acknowledged, or `E WHY`. Ends once nobody reads that.
# usage: witness.py TARGET
import os
import pwd
import random
import sys
import threading
import time

import yaml

try:
    import psycopg2 as driver
except ImportError:
    import psycopg as driver

TARGET = sys.argv[1]
LOOK = """select case when not pg_is_in_recovery() then 'L'
    when exists (select from pg_stat_wal_receiver where status = 'streaming') then 'S' else 's' end"""
FRESH = 0.7

with open("/etc/patroni/config.yml") as file:
    settings = yaml.safe_load(file)["postgresql"]
port = settings["listen"].rsplit(":", 1)[1]
account = pwd.getpwnam("postgres")
password = settings["authentication"]["superuser"]["password"]
os.environ["PGSSLROOTCERT"] = settings["authentication"]["replication"]["sslrootcert"]
os.environ["HOME"] = account.pw_dir
os.setgroups([])
os.setgid(account.pw_gid)
os.setuid(account.pw_uid)

seen = ("-", 0.0)


def look():
    global seen
    link = None
    while True:
        try:
            if link is None:
                link = driver.connect(f"host=/var/run/postgresql port={port} dbname=postgres user=postgres", password=password)
                link.autocommit = True
            cursor = link.cursor()
            cursor.execute(LOOK)
            seen = (cursor.fetchone()[0], time.monotonic())
        except driver.Error:
            link = None
        time.sleep(0.1)


def write():
    number = random.getrandbits(62)
    try:
        link = driver.connect(f"{TARGET}&connect_timeout=2&options=-c%20statement_timeout%3D2000&tcp_user_timeout=3000", password=password)
        try:
            link.autocommit = True
            link.cursor().execute("insert into hacluster_drill values (%s)", (number,))
        finally:
            link.close()
        said = f"W {number}"
    except driver.Error as error:
        said = f"E {' '.join(str(error).split())}"
    print(f"{said}\n", end="", flush=True)


threading.Thread(target=look, daemon=True).start()
try:
    for tick in range(20_000):
        state, at = seen
        print(f"{state if time.monotonic() - at < FRESH else '-'}\n", end="", flush=True)
        if tick % 2 == 0:
            threading.Thread(target=write, daemon=True).start()
        time.sleep(0.2)
finally:
    os._exit(0)
