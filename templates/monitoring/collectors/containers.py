#!/usr/bin/python3 -B
"""Managed by hacluster. Prints the restarts and the memory of Docker containers, and the schedule of jobs."""

import json
import re
from collections import Counter
from pathlib import Path

from metrics import check, emit, output_of

APPS = Path("/etc/hacluster/apps")


def units(state: str, *patterns: str) -> list[str]:
    listed = output_of("systemctl", "list-units", "--output=json", f"--state={state}", *patterns)
    return [unit["unit"] for unit in json.loads(listed or "[]")]


def emit_applications() -> None:
    """systemd restarts an application's container, so Docker does not count its restarts."""
    restarts: Counter[str] = Counter()
    for slot in units("active,activating,deactivating", "app-*@blue.service", "app-*@green.service"):
        restarts[slot.partition("@")[0]] += int(output_of("systemctl", "show", "-P", "NRestarts", slot) or 0)
    for name, count in restarts.items():
        emit("hacluster_container_restarts_total", count, name=name, app=name.removeprefix("app-"))
    for path in APPS.glob("*.job-*.json"):
        app, _, job = path.stem.partition(".job-")
        if due := int(output_of("/usr/local/sbin/hacluster-app", "job-due", app, job) or 0):
            emit("hacluster_app_job_due_timestamp_seconds", due, app=app, name=job)


def emit_containers() -> None:
    limited = set()
    # A container can end before it is inspected.
    for container in json.loads(output_of("sh", "-c", "docker ps -q | xargs -r docker inspect || :") or "[]"):
        name, settings = container["Name"].lstrip("/"), container["HostConfig"]
        if settings["RestartPolicy"]["Name"] not in ("", "no"):
            emit("hacluster_container_restarts_total", container["RestartCount"], name=name)
        if settings["Memory"]:
            limited.add(name)
    # Docker leaves out the cache that the kernel can reclaim.
    usage = output_of("docker", "stats", "--no-stream") if limited else ""
    for name, percent in re.findall(r"(?m)^\w+ +(\S+) +\S+% .* ([\d.]+)%", usage):
        if name in limited:
            emit("hacluster_container_memory_percent", float(percent), name=name)


def emit_projects() -> None:
    """Docker does not restart a container that was killed through its API."""
    for unit in units("active", "compose-*.service"):
        project = unit.removeprefix("compose-").removesuffix(".service")
        stopped = output_of("/usr/local/sbin/hacluster-compose", "stopped-services", project).splitlines()
        emit("hacluster_compose_stopped_services", len(stopped), project=project)


def main() -> None:
    with check("applications"):
        emit_applications()
    with check("containers"):
        emit_containers()
    with check("projects"):
        emit_projects()


if __name__ == "__main__":
    main()
