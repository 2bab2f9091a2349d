"""Requests the site at a steady rate, until the file `stop-load` appears or an hour has passed. Prints each result."""

import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CONTEXT = ssl.create_default_context(cafile="ca.crt")
HOST = "web.example.org"


def request():
    try:
        with CONTEXT.wrap_socket(socket.create_connection(("192.168.15.100", 443), 60), server_hostname=HOST) as tls:
            tls.sendall(f"GET / HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n".encode())
            result = tls.makefile("rb").read()[9:12].decode()
    except OSError as error:
        result = repr(error)
    sys.stdout.write(f"{time.strftime('%T')} {result}\n")
    sys.stdout.flush()


rate, started = int(sys.argv[1]), time.monotonic()
with ThreadPoolExecutor(100) as pool:
    for count in range(3600 * rate):
        if Path("stop-load").exists():
            break
        time.sleep(max(0, started + count / rate - time.monotonic()))
        pool.submit(request)
