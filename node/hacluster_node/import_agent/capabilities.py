"""The free space, locales and extensions that a host offers to PostgreSQL data from another server."""

import shutil
from pathlib import Path

from hacluster_node.host_agent.process import Json, run


def describe_host(version: int, data: str) -> Json:
    directory = next(path for path in (Path(data), *Path(data).parents) if path.exists())
    return {
        "free_bytes": shutil.disk_usage(directory).free,
        "locales": run(["locale", "-a"]).split(),
        "extensions": [path.stem for path in Path(f"/usr/share/postgresql/{version}/extension").glob("*.control")],
    }


def has_locale(host: Json, name: str) -> bool:
    # glibc lists en_US.UTF-8 as en_US.utf8.
    return name.lower().replace("-", "") in (known.lower().replace("-", "") for known in host["locales"])
