"""Decides which stanzas this node backs up. `settings` are those of templates/backup/settings.json.j2."""

import glob
from contextlib import suppress
from typing import Any

from hacluster_node.common import Json
from hacluster_node.network import verifying_tls
from hacluster_node.patroni.client import is_primary, request_patroni

SETTINGS = "/etc/pgbackrest/hacluster.json"


def request_members(settings: Json, path: str, tls: Any, timeout: float) -> list[Json]:
    """Returns the response of each member's Patroni, which is empty if the member is unreachable."""
    from concurrent.futures import ThreadPoolExecutor

    def request(member: Json) -> Json:
        with suppress(OSError):
            return request_patroni(f"https://{member['address']}:{settings['rest_port']}{path}", tls, timeout)
        return {}

    with ThreadPoolExecutor(len(settings["members"])) as pool:
        return list(pool.map(request, settings["members"]))


def is_standby_region(settings: Json) -> bool:
    if not settings["has_regions"]:
        return False
    configs = request_members(settings, "/config", verifying_tls("/etc/pgbackrest/ca.crt"), 2)
    return any("standby_cluster" in config for config in configs)


def local_stanzas(settings: Json) -> list[str]:
    """Backups start on the repository host, or on the primary if there is none."""
    is_own = not is_standby_region(settings) if settings["is_repository_host"] else is_primary(settings["rest_port"])
    # The step that creates the marker takes the first backup.
    has_timescaledb = bool(settings["timescaledb_marker"] and glob.glob(settings["timescaledb_marker"]))
    return [settings["cluster"]] * is_own + [f"{settings['cluster']}-timescaledb"] * has_timescaledb
