"""Prints whether this Consul server can query each datacenter."""

import json
from pathlib import Path

from .metrics import CheckTimeoutError, check, emit, output_of

CATALOG = "http://127.0.0.1:8500/v1/catalog/services"


def can_query(datacenter: str) -> bool:
    try:
        # Consul waits 7 s for a leader before it returns an error.
        return bool(output_of("curl", "-qfs", f"{CATALOG}?dc={datacenter}", timeout=10))
    except CheckTimeoutError:
        # A query of a lost site hangs. The result is unknown only if this server's own datacenter is slow too.
        output_of("curl", "-qfs", CATALOG, timeout=2)
        return False


servers = json.loads(Path("/etc/hacluster/consul.json").read_text())["servers"]
for datacenter in sorted(set(servers.values())):
    with check(f"datacenter {datacenter}"):
        emit("hacluster_consul_datacenter_up", can_query(datacenter), datacenter=datacenter)
