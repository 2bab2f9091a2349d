"""Requests to the HTTP API of the local Nomad agent."""

import json
import ssl
from collections.abc import Callable
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure as Failure
from hacluster_node.common import Json as Json
from hacluster_node.common import attempts, read_object

SETTINGS = read_object("/etc/hacluster/nomad.json")
DATA = Path("/var/lib/nomad")
SECOND = 10**9
CONNECTION = HTTPSConnection(
    "127.0.0.1", 4646, timeout=20, context=ssl.create_default_context(cafile="/etc/nomad.d/ca.crt")
)


class RequestError(Failure):
    """A failed request. The status is 0 if the agent did not respond."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def request(method: str, path: str, body: Json | None = None, *, is_anonymous: bool = False) -> str:
    headers = {} if is_anonymous else {"X-Nomad-Token": SETTINGS["management_token"]}
    try:
        CONNECTION.request(method, f"/v1/{path}", json.dumps(body) if body else None, headers)
        response = CONNECTION.getresponse()
        text = response.read().decode(errors="replace")
    except (OSError, HTTPException) as error:
        CONNECTION.close()
        raise RequestError(0, f"cannot reach Nomad: {error}") from None
    if response.status >= 300:
        raise RequestError(response.status, f"{method} /v1/{path} failed: {text.strip()}")
    return text


def get(path: str) -> Any:
    """Returns the object at a path, or None if it does not exist."""
    try:
        return json.loads(request("GET", path) or "null")
    except RequestError as error:
        if error.status != 404:
            raise
        return None


def put(path: str, body: Json) -> Any:
    return json.loads(request("PUT", path, body) or "null")


def wait_until(goal: str, seconds: float, is_reached: Callable[[], bool]) -> None:
    """Polls a condition. Failed requests are repeated, because an election interrupts the API."""
    for _ in attempts(seconds, 1):
        cause = ""
        try:
            if is_reached():
                return
        except RequestError as error:
            cause = f": {error}"
    raise Failure(f"timed out after {seconds:.0f} s waiting for {goal}{cause}")
