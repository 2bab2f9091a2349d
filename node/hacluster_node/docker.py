"""Queries Docker through its socket, which takes a twentieth of the time that its client needs to start."""

import json
import socket
from typing import Any

SOCKET = "/run/docker.sock"


def query_docker(path: str, timeout: float | None = None) -> Any:
    """Returns None if the object does not exist or Docker does not run. Raises TimeoutError if Docker hangs."""
    with socket.socket(socket.AF_UNIX) as connection:
        if connection.connect_ex(SOCKET):
            return None
        connection.settimeout(timeout)
        # With HTTP/1.0, the body is not chunked.
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        head, _, body = connection.makefile("rb").read().partition(b"\r\n\r\n")
    return json.loads(body) if head.split()[1:2] == [b"200"] else None
