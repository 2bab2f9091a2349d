"""Reads Patroni's state for shell scripts, and replaces the cluster's identity after an offline upgrade."""

import sys

from hacluster_node.common import exit_on
from hacluster_node.network import verifying_tls

from .client import PATRONI_CA, patroni_config, request_patroni
from .keys import PatroniKeys

with exit_on(OSError, LookupError):
    config = patroni_config()
    match sys.argv[1:]:
        case ["setting", name]:
            print(config["postgresql"][name])
        case ["state", url]:
            print(request_patroni(url, verifying_tls(PATRONI_CA), 3)["state"])
        case ["system-id"]:
            print(PatroniKeys(config, 5).get_all()["initialize"].value)
        case ["set-system-id", system_id]:
            # No member may wait for the WAL position, the standbys or the timeline of the earlier data.
            keys = PatroniKeys(config, 5)
            keys.commit({}, *map(keys.delete, ["status", "sync", "history"]), keys.put("initialize", system_id))
