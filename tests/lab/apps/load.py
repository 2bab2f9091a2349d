"""Sends 50 HTTPS requests a second, each on a new connection, until a file appears or 15 minutes have passed.

usage: load.py STOP_FILE CA_FILE ADDRESS HOST_NAME

Prints a JSON object with the number of requests, the failures, and the longest time between two responses.
"""

import itertools
import json
import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

RATE = 50
MAX_SECONDS = 900
TIMEOUT = 10


def request(context: ssl.SSLContext, address: str, name: str) -> tuple[float, str | None]:
    """Returns the time at which the request ended, and its error with the phase that failed."""
    start, phase = time.monotonic(), "connection"
    try:
        with socket.create_connection((address, 443), TIMEOUT) as plain:
            phase = "handshake"
            with context.wrap_socket(plain, server_hostname=name) as tls:
                phase = "response"
                tls.sendall(f"GET / HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n\r\n".encode())
                status = tls.makefile("rb").read().partition(b"\r\n")[0].decode()
    except OSError as error:
        status = repr(error)
    end = time.monotonic()
    failure = f"{status} in the {phase}, {end - start:.1f} s into the request, at {time.strftime('%T')}"
    return end, None if status.startswith("HTTP/1.1 200") else failure


def main(stop: str, ca_file: str, address: str, name: str) -> None:
    context, start = ssl.create_default_context(cafile=ca_file), time.monotonic()
    futures = []
    with ThreadPoolExecutor(RATE * TIMEOUT) as pool:
        for count in range(RATE * MAX_SECONDS):
            if Path(stop).exists():
                break
            time.sleep(max(0, start + count / RATE - time.monotonic()))
            futures.append(pool.submit(request, context, address, name))
        end = time.monotonic()
    results = [future.result() for future in futures]
    times = sorted([end, *(at for at, error in results if error is None)])
    gap = max((later - earlier for earlier, later in itertools.pairwise(times)), default=end - start)
    failures = [f"after {at - start:.1f} s: {error}" for at, error in results if error is not None]
    print(json.dumps({"sent": len(results), "failures": failures, "gap": gap}))


if __name__ == "__main__":
    main(*sys.argv[1:])
