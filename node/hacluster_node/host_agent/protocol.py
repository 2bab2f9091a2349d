"""Serves hacluster's requests, one JSON line each, for as long as hacluster is there.

When the input ends or the heartbeat stops, the current request is cancelled and the agent cleans
up and exits. Nothing stays behind to act later.
"""

import contextlib
import json
import os
import queue
import select
import signal
import threading
import time
from collections.abc import Callable

from hacluster_node.common import Failure

from .process import Json, cancel, shielded

# The same limit as the host's lock.
SILENCE_SECONDS = 30


def send(message: Json) -> None:
    data = json.dumps(message).encode() + b"\n"
    with contextlib.suppress(OSError):
        while data:
            data = data[os.write(1, data) :]


class ProgressReporter:
    """Sends a progress message when it changes, at most once a second."""

    def __init__(self) -> None:
        self.text, self.sent = "", 0.0

    def __call__(self, text: str) -> None:
        if text != self.text and time.monotonic() - self.sent >= 1:
            self.text, self.sent = text, time.monotonic()
            send({"progress": text})


def read_requests(requests: "queue.SimpleQueue[Json]") -> None:
    """Queues requests until the session ends. The last entry is always an `end` request."""
    buffer, end = b"", {"request": "end", "is_connected": False}
    with contextlib.suppress(OSError):
        while (
            not end["is_connected"] and select.select([0], [], [], SILENCE_SECONDS)[0] and (data := os.read(0, 65536))
        ):
            *lines, buffer = (buffer + data).split(b"\n")
            for request in (json.loads(line) for line in lines if line.startswith(b"{")):
                if request["request"] == "end":
                    end["is_connected"] = True
                else:
                    requests.put(request)
    cancel()
    requests.put(end)


def serve(handler: object, clean_up: Callable[[bool], str | None] = lambda _: None, *errors: type[Exception]) -> None:
    """Calls the method of `handler` that each request names.

    `clean_up` runs last. Its argument is whether hacluster is still connected, and it may return a warning.
    `errors` are further exceptions that fail only a request.
    """
    signal.signal(signal.SIGHUP, lambda *_: None)
    requests: queue.SimpleQueue[Json] = queue.SimpleQueue()
    threading.Thread(target=read_requests, args=[requests], daemon=True).start()
    request: Json = {}
    failures: tuple[type[Exception], ...] = (Failure, OSError, *errors)
    try:
        while (request := requests.get())["request"] != "end":
            try:
                send({"result": getattr(handler, request.pop("request"))(**request)})
            except failures as error:
                send({"error": str(error), "hints": getattr(error, "hints", [])})
    finally:
        with shielded():
            send({"ended": clean_up(request.get("is_connected", False))})
