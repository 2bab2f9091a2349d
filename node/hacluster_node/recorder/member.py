"""The settings and the role of this node's Patroni member."""

import os
from functools import lru_cache
from pathlib import Path

import yaml

from hacluster_node.patroni.client import dynamic_config

from .store import Json, settings

CONFIG = Path("/etc/patroni/config.yml")


@lru_cache(maxsize=1)
def parse_config(text: str) -> Json:
    return dict(yaml.safe_load(text)["postgresql"])


def data_directory() -> Path:
    return Path(parse_config(CONFIG.read_text())["data_dir"])


def is_primary() -> bool:
    """After a power loss, the former primary has its old PID file until it starts as a replica."""
    data = data_directory()
    try:
        pid = int((data / "postmaster.pid").read_text().partition("\n")[0])
        os.kill(pid, 0)
    except (OSError, ValueError):
        return False
    return pid > 0 and not (data / "standby.signal").exists()


def is_standby_region() -> bool:
    return bool(dynamic_config(data_directory()).get("standby_cluster"))


def local_login() -> Json:
    return {"dbname": "postgres", "port": settings()["ports"]["postgres"], "application_name": "hacluster-recorder"}


def primary_login(address: str) -> Json:
    """Returns connection parameters for the role of pg_rewind, which cannot take a superuser's reserved connection."""
    login = dict(parse_config(CONFIG.read_text())["authentication"]["rewind"])
    login["user"] = login.pop("username")
    return login | local_login() | {"host": address, "target_session_attrs": "primary"}
