"""Refuses an image whose VOLUME Kubernetes or Nomad would delete. The settings are its input."""

import json
import os
import sys
from pathlib import Path

from hacluster_node.common import Failure, attempts, execute, exit_on, write_durably

from .container import Settings, image_volumes, inspect, unmapped_volume_error, unmapped_volumes
from .images import pull_image

CRICTL = ["/usr/local/bin/k3s", "crictl"]
K3S_IMAGES = Path("/var/lib/rancher/k3s/agent/images")
IMPORT_SECONDS = 120


def kubernetes_volumes(settings: Settings) -> set[str]:
    image = settings["image"]
    # K3s imports the archives of an offline bundle in the background.
    is_bundled = any(K3S_IMAGES.glob(f"{settings['name']}.images.*"))
    for _ in attempts(IMPORT_SECONDS, 1):
        if (found := execute(*CRICTL, "inspecti", "--output=json", image)).returncode == 0:
            config = json.loads(found.stdout)["info"]["imageSpec"].get("config", {})
            return set(map(os.path.normpath, config.get("Volumes") or {}))
        if not is_bundled and (found := execute(*CRICTL, "pull", image)).returncode:
            break
    raise Failure(f"cannot pull {image}: {found.stderr.strip().splitlines()[-1]}")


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
