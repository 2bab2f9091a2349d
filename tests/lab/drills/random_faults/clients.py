"""Clients that insert rows through the VIP, the pooler and each node's own address."""

import itertools
import select
import socket
import time
from contextlib import closing, suppress
from threading import Event, Thread

import psycopg2
from cluster import ADDRESSES, LOGIN, VIP

IDS = itertools.count(time.time_ns())


class Client(Thread):
    """Abandons a connection after `timeout` seconds without a response, and renews it every second."""

    def __init__(self, host, port, timeout, pause):
        super().__init__(daemon=True)
        self.host, self.port, self.timeout, self.pause = host, port, timeout, pause
        self.stopped = Event()
        # The time of the acknowledgement, by row.
        self.rows = {}
        self.start()

    def wait(self, connection):
        deadline = time.monotonic() + self.timeout
        while state := connection.poll():
            if self.stopped.is_set() or time.monotonic() > deadline:
                raise TimeoutError
            is_reading = state == psycopg2.extensions.POLL_READ
            select.select([connection] * is_reading, [connection] * (not is_reading), [], 0.1)

    def write(self):
        # TCP would repeat a lost handshake only after a second.
        socket.create_connection((self.host, self.port), 0.1).close()
        with closing(psycopg2.connect(host=self.host, port=self.port, async_=True, **LOGIN)) as connection:
            self.wait(connection)
            for row in itertools.islice(IDS, 10):
                cursor = connection.cursor()
                cursor.execute("insert into rows values (%s)", [row])
                self.wait(connection)
                self.rows[row] = time.time()
                time.sleep(0.1)

    def run(self):
        while not self.stopped.is_set():
            with suppress(psycopg2.Error, OSError):
                self.write()
                continue
            time.sleep(self.pause)

    def outages(self, start, end):
        """Returns the lengths of the periods without an acknowledgement that exceed a second."""
        times = [start, *(at for at in list(self.rows.values()) if start < at < end), end]
        return [later - earlier for earlier, later in itertools.pairwise(times) if later - earlier > 1]

    def downtime(self, start, end):
        return round(max(self.outages(start, end), default=0), 1)


class Clients:
    """The clients of the VIP retry quickly, to find when writes return. The others wait for late acknowledgements."""

    def __init__(self):
        self.vip, self.pooler = Client(VIP, 5432, 1, 0.05), Client(VIP, 6432, 1, 0.05)
        self.all = [self.vip, self.pooler, *(Client(address, 5432, 60, 1) for address in ADDRESSES.values())]

    def have_written_for(self, seconds):
        now = time.time()
        return not self.vip.outages(now - seconds, now) and not self.pooler.outages(now - seconds, now)

    def finish(self):
        """Returns the acknowledged rows."""
        for client in self.all:
            client.stopped.set()
        for client in self.all:
            client.join()
        return {row for client in self.all for row in client.rows}
