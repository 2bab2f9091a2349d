"""Prints whether the provider routes each VIP of this node to it."""

import json

from .metrics import check, emit, output_of

with check("VIP provider"):
    for name, state in json.loads(output_of("/etc/hacluster/vip/agent", "report") or "{}").items():
        emit("hacluster_vip_routed", state["is_routed"], vip=name)
        emit("hacluster_vip_not_moved", state["is_held"] and not state["is_routed"], vip=name)
        if state["error"]:
            emit("hacluster_vip_error", 1, vip=name, cause=state["error"])
