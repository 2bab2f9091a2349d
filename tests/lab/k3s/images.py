"""`k3s ctr` and `k3s crictl`, and a stand-in for the public registries, which the lab cannot reach."""

import os
import subprocess
from pathlib import Path

from programs import DIRECTORY

from node import AGENT, SOCKET, can_run_pods

PUBLIC = ("docker.io/", "quay.io/")
# A host that cannot run containers only remembers the names of its images.
NAMES = Path(AGENT, "image-names")


def remember(words):
    match words:
        case ["pull", name]:
            with NAMES.open("a") as file:
                print(name, file=file)
        case ["-n", "k8s.io", "images", "ls", "-q", *filters] if NAMES.exists() and "digest" not in str(filters):
            print(NAMES.read_text(), end="")


def ctr(words):
    if not can_run_pods():
        return remember(words)
    os.execvp("ctr", ["ctr", "--address", SOCKET, *words])


def crictl(words):
    if not can_run_pods():
        return remember(words)
    if words[0] == "pull" and words[1].startswith(PUBLIC):
        tag = ["ctr", "--address", SOCKET, "-n", "k8s.io", "images", "tag", "lab.invalid/pause:1", words[1]]
        return subprocess.run(tag, check=True)
    os.execv(f"{DIRECTORY}/crictl", ["crictl", f"--runtime-endpoint=unix://{SOCKET}", *words])
