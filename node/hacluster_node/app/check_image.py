"""Refuses an image whose VOLUME Kubernetes or Nomad would delete. The settings are its input."""

import json
import os
import sys
from pathlib import Path

from hacluster_node.common import Failure, exit_on, run, write_durably

from .container import Settings, image_volumes, inspect, unmapped_volume_error, unmapped_volumes
from .images import pull_image


def kubernetes_volumes(settings: Settings) -> set[str]:
    """The step for the images has stored this one."""
    found = json.loads(run("/usr/local/bin/k3s", "crictl", "inspecti", "--output=json", settings["image"]))
    return set(map(os.path.normpath, found["info"]["imageSpec"].get("config", {}).get("Volumes") or {}))


def nomad_volumes(settings: Settings) -> set[str]:
    if not inspect("image", settings["image"]):
        pull_image(settings["image"], settings["login"], None)
    return image_volumes(settings["image"])


def main(record: Path) -> None:
    settings = json.load(sys.stdin)
    declared = kubernetes_volumes(settings) if settings["is_on_kubernetes"] else nomad_volumes(settings)
    for path in unmapped_volumes(settings, declared):
        remedy = f'Copy any current data out of its containers, and add "{path}" to `volumes` of {settings["name"]}'
        raise unmapped_volume_error(settings["image"], path, remedy)
    for earlier in record.parent.glob("*"):
        earlier.unlink()
    write_durably(record, "")


if __name__ == "__main__":
    with exit_on(Failure):
        main(Path(sys.argv[1]))
