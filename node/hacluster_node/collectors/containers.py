"""Prints the restarts, the memory and the CPU time of Docker containers, and the schedule of jobs."""

import json
import time
from collections import Counter
from pathlib import Path
from typing import Any

from hacluster_node.docker import query_docker

from .metrics import CheckTimeoutError, check, emit, output_of

APPS = Path("/etc/hacluster/apps")
DOCKER_SECONDS = 20


def units(state: str, *patterns: str) -> list[str]:
    listed = output_of("systemctl", "list-units", "--output=json", f"--state={state}", *patterns)
    return [unit["unit"] for unit in json.loads(listed or "[]")]


def emit_applications() -> None:
    """systemd restarts an application's container, so Docker does not count its restarts."""
    restarts: Counter[str] = Counter()
    for slot in units("active,activating,deactivating", "app-*@blue*.service", "app-*@green*.service"):
        restarts[slot.partition("@")[0]] += int(output_of("systemctl", "show", "-P", "NRestarts", slot) or 0)
    for name, count in restarts.items():
        emit("hacluster_container_restarts_total", count, name=name, app=name.removeprefix("app-"))
    for path in Path("/var/lib/hacluster-apps").glob("*/pause.json"):
        if json.loads(path.read_bytes())["is_stopped"]:
            emit("hacluster_app_stopped", 1, app=path.parent.name)
    for path in APPS.glob("*.job-*.json"):
        app, _, job = path.stem.partition(".job-")
        if due := int(output_of("/usr/local/sbin/hacluster-app", "job-due", app, job) or 0):
            emit("hacluster_app_job_due_timestamp_seconds", due, app=app, name=job)


def docker(path: str) -> Any:
    try:
        return query_docker(path, DOCKER_SECONDS)
    except TimeoutError:
        raise CheckTimeoutError(("docker", path), DOCKER_SECONDS) from None


def emit_containers() -> None:
    # A container can end before it is inspected.
    for container in filter(
        None, (docker(f"/containers/{one['Id']}/json") for one in docker("/containers/json") or [])
    ):
        name, settings = container["Name"].lstrip("/"), container["HostConfig"]
        if settings["RestartPolicy"]["Name"] not in ("", "no"):
            emit("hacluster_container_restarts_total", container["RestartCount"], name=name)
        usage = docker(f"/containers/{container['Id']}/stats?stream=false&one-shot=true")
        if usage and (memory := usage["memory_stats"]).get("limit"):
            # Like `docker stats`, this leaves out the cache that the kernel can reclaim.
            cache = memory["stats"].get("total_inactive_file", memory["stats"].get("inactive_file", 0))
            used = memory["usage"] - cache
            emit("hacluster_container_memory_bytes", used, name=name)
            if settings["Memory"]:
                emit("hacluster_container_memory_percent", 100 * used / memory["limit"], name=name)
            emit(
                "hacluster_container_cpu_seconds_total", usage["cpu_stats"]["cpu_usage"]["total_usage"] / 1e9, name=name
            )
            # The collector runs less often than Prometheus scrapes, so a rate needs the time of the sample.
            emit("hacluster_container_sample_timestamp_seconds", time.time(), name=name)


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
