"""Uses each application four times a second, until the file `stop-load` appears or an hour has passed.

Appends one line for each request to `requests.log`: the application, and `ok` or the error.
"""

import socket
import ssl
import threading
import time
from pathlib import Path

CONTEXT = ssl.create_default_context(cafile="ca.crt")
UPGRADE = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
UPGRADE += "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"


def request(name, path):
    host = f"{name}.example.org"
    with CONTEXT.wrap_socket(socket.create_connection(("192.168.15.100", 443), 20), server_hostname=host) as tls:
        headers = UPGRADE if name == "chat" else "Connection: close\r\n"
        tls.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\n{headers}\r\n".encode())
        response = tls.makefile("rb")
        status = response.readline().decode().strip()
        if not status.startswith("HTTP/1.1 101" if name == "chat" else "HTTP/1.1 200"):
            return status or "no response"
        while response.readline().strip():
            pass
        if name == "chat":
            # A text frame whose mask is zero.
            tls.sendall(b"\x81\x84\0\0\0\0ping")
            return "ok" if response.read(6) == b"\x81\x04ping" else "no echo"
        response.read()
    return "ok"


def use(name, path):
    deadline = time.monotonic() + 3600
    while time.monotonic() < deadline and not Path("stop-load").exists():
        try:
            result = request(name, path)
        except OSError as error:
            result = repr(error)
        with open("requests.log", "a") as log:
            log.write(f"{time.strftime('%T')} {name} {result}\n")
        time.sleep(0.25)


for target in [("git", "/api/v1/repos/search"), ("shop", "/"), ("chat", "/")]:
    threading.Thread(target=use, args=target).start()
