"""Range queries on this node's Prometheus."""

import json
import time

from hacluster_node.common import Failure, execute, read_object
from hacluster_node.recorder.store import Json

DIRECTORY = "/etc/hacluster-monitoring"


def query_range(query: str, since: float, step: int) -> list[Json]:
    url = f"https://127.0.0.1:{read_object(f'{DIRECTORY}/client.json')['prometheus']}/api/v1/query_range"
    period = f"start={since // step * step:.0f}&end={time.time():.0f}&step={step}"
    options = ["-K", f"{DIRECTORY}/client.curl", "-m", "20", "-d", period, "--data-urlencode", f"query={query}"]
    response = execute("curl", "-q", *options, url)
    if response.returncode:
        raise Failure(response.stderr.strip())
    return list(json.loads(response.stdout)["data"]["result"])
