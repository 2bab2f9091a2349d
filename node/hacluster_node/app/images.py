"""Gets an application's images, records its releases, and removes the images that it no longer needs."""

import json
import os
import time
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure, Json, capture, write_durably

from .container import CONFIG

STATE = Path("/var/lib/hacluster-apps")
DOWNLOADS = Path("/var/lib/hacluster/downloads")
# The number of released images that stay on the node for a rollback, including the current one.
KEPT_IMAGES = 3
KEPT_RECORDS = 50


def read_json(path: Path) -> Any:
    return json.loads(path.read_bytes()) if path.exists() else None


def split_image(image: str) -> tuple[str | None, str]:
    """Returns the registry, which is None for Docker Hub, and the rest of the name."""
    first, _, rest = image.partition("/")
    if rest and first != "docker.io" and ("." in first or ":" in first or first == "localhost"):
        return first, rest
    return None, image.removeprefix("docker.io/")


def pull_image(image: str, login: Json, digest: str | None) -> None:
    """Pulls an image. With the `digest` that other nodes run, pulls that build and gives it the image's tag."""
    import base64
    import tempfile

    source = f"{image.rpartition(':')[0]}@{digest}" if digest else image
    with tempfile.TemporaryDirectory(dir="/run") as directory:
        if login:
            token = base64.b64encode(f"{login['username']}:{login['password']}".encode()).decode()
            registry = split_image(image)[0] or "https://index.docker.io/v1/"
            Path(directory, "config.json").write_text(json.dumps({"auths": {registry: {"auth": token}}}))
            os.environ["DOCKER_CONFIG"] = directory
        result = capture("docker", "pull", "--quiet", "--", source)
    if digest and not result.returncode:
        result = capture("docker", "tag", "--", source, image)
    if result.returncode:
        raise Failure(f"cannot pull {source}: {result.stdout.strip()}")


def load_image(image: str) -> None:
    """Loads the archive that hacluster has uploaded. There is none if this node built the image."""
    archive = DOWNLOADS / f"image-{image.rpartition(':')[2]}.tar.gz"
    if archive.exists():
        result = capture("docker", "load", "--quiet", "--input", archive)
        archive.unlink()
        if result.returncode:
            raise Failure(f"cannot load {image}: {result.stdout.strip()}")


class History:
    """The releases of one application on this node, and the images that were fetched for it."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = STATE / name

    def slot_image(self, slot: str | None) -> list[str]:
        settings = read_json(self.state / f"{slot}.json")
        return [settings["image"]] if settings else []

    def current_image(self) -> list[str]:
        return self.slot_image(read_json(self.state / "current.json"))

    def releases(self) -> list[Json]:
        """Returns the releases, oldest first. Without a record, the current release is the only one."""
        current = self.state / "current.json"
        known = [{"time": int(current.stat().st_mtime), "image": one, "ok": True} for one in self.current_image()]
        return list(read_json(self.state / "releases.json") or known)

    def add_release(self, earlier: list[Json], image: str, is_ok: bool) -> None:
        """Records a release with the origin that hacluster has sent. An earlier build keeps its commit."""
        sent = read_json(self.state / "origin.json") or {}
        origin = sent["origin"] if sent.get("image") == image else {}
        if not origin.get("commit"):
            known = [one["origin"] for one in earlier if one["image"] == image and one.get("origin")]
            origin = (known[-1] if known else {}) | {"user": origin.get("user")}
        releases = [*earlier, {"time": int(time.time()), "image": image, "ok": is_ok, "origin": origin}]
        write_durably(self.state / "releases.json", json.dumps(releases[-KEPT_RECORDS:]))

    def fetched(self) -> set[str]:
        return set(read_json(self.state / "images.json") or [])

    def add_image(self, image: str) -> None:
        images = self.fetched() or {*self.slot_image("blue"), *self.slot_image("green")}
        write_durably(self.state / "images.json", json.dumps(sorted(images | {image})))

    def needed(self) -> set[str]:
        released = dict.fromkeys(release["image"] for release in reversed(self.releases()) if release["ok"])
        desired = read_json(CONFIG / f"{self.name}.json")
        return {*list(released)[:KEPT_IMAGES], *self.current_image(), *([desired["image"]] if desired else [])}

    def unused(self) -> set[str]:
        return self.fetched() - self.needed()

    def remove_unused(self, keep: str | None = None) -> None:
        """Removes the unused images, unless another application needs them. Docker keeps those that are running."""
        unused = self.unused() - {keep}
        others = [History(state.name) for state in STATE.iterdir() if (CONFIG / f"{state.name}.json").exists()]
        for image in unused.difference(*(other.needed() for other in others)):
            capture("docker", "image", "rm", "--", image)
        write_durably(self.state / "images.json", json.dumps(sorted(self.fetched() - unused)))
