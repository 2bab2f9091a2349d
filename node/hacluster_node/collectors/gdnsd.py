"""Prints the results of gdnsd's health checks."""

import json

from .metrics import check, emit, output_of

with check("gdnsd"):
    response = output_of("gdnsdctl", "-l", "states", timeout=5)
    emit("hacluster_gdnsd_up", bool(response))
    for service, result in json.loads(response or "{}").items():
        # A health check is named ADDRESS/NAME_POOL. The other entries describe maps and datacenters.
        address, _, check = service.partition("/")
        name, _, pool = check.rpartition("_")
        if name and "/" not in name:
            emit("hacluster_geodns_healthy", result["state"] == "UP", name=name, pool=pool, address=address)
