#!/usr/bin/python3 -B
"""Managed by hacluster. Prints whether this Consul server can query each datacenter."""

import json
from pathlib import Path

from metrics import emit, output_of

servers = json.loads(Path("/etc/hacluster/consul.json").read_text())["servers"]
for datacenter in sorted(set(servers.values())):
    response = output_of("curl", "-qfs", f"http://127.0.0.1:8500/v1/catalog/services?dc={datacenter}", timeout=5)
    emit("hacluster_consul_datacenter_up", bool(response), datacenter=datacenter)
