#!/usr/bin/python3 -B
"""Managed by hacluster. Prints whether this Consul server can query each datacenter."""

# {% include "python/embed_hacluster_node.j2" %}

import json
from pathlib import Path

from metrics import emit

from hacluster_node import check, output_of

servers = json.loads(Path("/etc/hacluster/consul.json").read_text())["servers"]
for datacenter in sorted(set(servers.values())):
    url = f"http://127.0.0.1:8500/v1/catalog/services?dc={datacenter}"
    # Consul waits 7 s for a leader before it returns an error.
    with check(f"datacenter {datacenter}"):
        emit("hacluster_consul_datacenter_up", bool(output_of("curl", "-qfs", url, timeout=10)), datacenter=datacenter)
