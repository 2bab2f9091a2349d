"""Stores one sample of the gauges and of the query statistics."""

import time

from hacluster_node.common import Failure

from . import gauges, statements, store
from .sql import servers


def main() -> None:
    local = servers(store.settings()["ports"])
    errors: list[str] = []
    values = {gauges.series_name(gauge): gauge["value"] for gauge in gauges.measure(local, errors)}
    store.append(store.SAMPLES / "gauges", {"time": time.time(), "values": values})
    for server in local:
        try:
            statements.record(server)
        except Failure as error:
            errors.append(str(error))
    # A server that is down has its own alert, so it does not fail this job.
    for message in errors:
        print(message)


if __name__ == "__main__":
    main()
