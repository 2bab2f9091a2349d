"""Prints a probe's result with the node's clock and the sources that could not be read."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager

from hacluster_node.common import Failure
from hacluster_node.recorder.store import Json

STARTED = time.time()
errors: list[str] = []


@contextmanager
def source(name: str) -> Iterator[None]:
    """Reports a failure of the block, so that the other sources are still read."""
    try:
        yield
    except (Failure, OSError, ValueError) as error:
        errors.append(f"{name}: {error}")


def respond(result: Json) -> None:
    print(json.dumps({"result": result, "errors": errors, "started": STARTED, "ended": time.time()}), flush=True)
