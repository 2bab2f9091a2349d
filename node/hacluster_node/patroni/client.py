"""The client of Patroni's REST API, and the files of the local member."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from hacluster_node.common import Json, read_object
from hacluster_node.network import mutual_tls, request_json, verifying_tls

if TYPE_CHECKING:
    import ssl

PATRONI_DIRECTORY = Path("/etc/patroni")
PATRONI_CA = "/etc/patroni/tls/ca.crt"
# Exists while this member holds the leader lock and waits for PostgreSQL to end its recovery.
PROMOTION_MARKER = Path("/run/postgresql/.promoting")


def patroni_config() -> Json:
    import yaml

    return dict(yaml.load((PATRONI_DIRECTORY / "config.yml").read_bytes(), yaml.CSafeLoader))


def request_patroni(
    url: str, tls: ssl.SSLContext, timeout: float, patch: Json | None = None, password: str = "", method: str = "PATCH"
) -> Json:
    """Sends a GET, or an authenticated request with the body `patch`."""
    import base64

    login = base64.b64encode(f"patroni:{password}".encode()).decode()
    method, headers = ("GET", {}) if patch is None else (method, {"Authorization": f"Basic {login}"})
    return dict(request_json(method, url, timeout, tls, patch, headers))


def call_patroni(config: Json, method: str, path: str, body: Json, timeout: float, address: str = "") -> None:
    """Sends a request that needs Patroni's certificate and password to a member, by default to this one."""
    api, tls = config["restapi"], mutual_tls(*(config["ctl"][name] for name in ("cacert", "certfile", "keyfile")))
    own, _, port = api["connect_address"].rpartition(":")
    url = f"https://{address or own}:{port}{path}"
    request_patroni(url, tls, timeout, body, api["authentication"]["password"], method)


def wake_patroni(config: Json, address: str = "") -> None:
    """A request to change the settings starts Patroni's next loop at once, even if it changes nothing."""
    with suppress(OSError):
        call_patroni(config, "PATCH", "/config", {"hacluster_wakeup": None}, 1, address)


def dynamic_config(data: Path) -> Json:
    """Returns the member's copy of the cluster-wide settings, or nothing before it has joined."""
    try:
        return read_object(data / "patroni.dynamic.json")
    except (OSError, ValueError):
        return {}


def has_quorum_commit(dynamic: Json) -> bool:
    return dynamic.get("synchronous_mode") == "quorum" and not dynamic.get("standby_cluster")


def request_local(rest_port: int | str, path: str) -> Json:
    """Returns the local member's response to a GET, which is empty if it does not respond with status 200."""
    with suppress(OSError):
        return request_patroni(f"https://127.0.0.1:{rest_port}{path}", verifying_tls(PATRONI_CA), 5)
    return {}


def is_primary(rest_port: int | str) -> bool:
    return bool(request_local(rest_port, "/primary"))
