#!/usr/bin/python3
"""Managed by hacluster. Runs and releases an application's Docker container on this node.

An application has two slots, blue and green. Each slot is a systemd unit that runs one container from its own copy
of the settings. A release starts the unused slot, and stops the other only after the new container is healthy. The
application's HAProxy sends new connections to the slot that became healthy last, and refuses them if there is none.
"""

# {% include "python/embed_hacluster_node.j2" %}

import base64
import contextlib
import csv
import io
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from hacluster_node import (
    Failure,
    Json,
    accepts_connections,
    attempts,
    capture,
    curl,
    exit_on,
    file_lock,
    read_object,
    send_haproxy_command,
    write_durably,
)

CONFIG = Path("/etc/hacluster/apps")
STATE = Path("/var/lib/hacluster-apps")
RUNTIME = Path("/run/hacluster-apps")
# The loopback address on which each slot publishes its container's port.
SLOTS = {"blue": "127.0.0.2", "green": "127.0.0.3"}
# A worker has no health check, so it counts as healthy after it has run for this long.
WORKER_MIN_SECONDS = 5
# An image's VOLUME below these directories holds no lasting data.
SCRATCH_DIRECTORIES = ["/run", "/tmp", "/var/cache", "/var/log", "/var/run", "/var/tmp"]
MULTIPLIERS = {"n": 1e-9, "u": 1e-6, "m": 1e-3, "": 1.0, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18}
MULTIPLIERS |= {f"{prefix}i": 1024.0**power for power, prefix in enumerate("KMGTPE", 1)}

Settings = Json


def wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    return any(condition() for _ in attempts(seconds, 0.25))


def is_empty_directory(path: Path) -> bool:
    return path.is_dir() and all(entry.name == "lost+found" for entry in path.iterdir())


def read_json(path: Path) -> Any:
    return json.loads(path.read_bytes()) if path.exists() else None


def parse_quantity(text: str) -> float:
    """Converts a Kubernetes quantity, such as 500m or 1Gi, to a number."""
    match = re.fullmatch(r"(.*?)([A-Za-z]*)", text.strip())
    assert match
    return float(match[1]) * MULTIPLIERS[match[2]]


def mount_option(target: str, source: str) -> str:
    """Returns the value of --mount for a directory of the node or for an NFS export."""
    if source.startswith("/"):
        fields = ["type=bind", f"source={source}"]
    else:
        server, export = source.split(":", 1)
        options = ["type=nfs", f"device=:{export}", f"o=addr={server},nfsvers=4"]
        fields = ["type=volume", *(f"volume-opt={option}" for option in options)]
    line = io.StringIO()
    csv.writer(line, lineterminator="").writerow([*fields, f"target={target}"])
    return f"--mount={line.getvalue()}"


def docker_run(container: str, settings: Settings, options: list[str], command: list[str]) -> list[str]:
    """Returns the command that runs a container. Variables reach Docker through a descriptor, not as arguments."""
    variables = os.memfd_create("environment", 0)
    for name, value in settings["env"].items():
        # An environment file cannot hold a line break. Given only a name, Docker copies its own variable.
        if "\n" in value or "\r" in value:
            os.environ[name] = value
            os.write(variables, f"{name}\n".encode())
        else:
            os.write(variables, f"{name}={value}\n".encode())
    limits = [f"--memory={parse_quantity(settings['memory']):.0f}"]
    limits.append(f"--cpu-shares={max(2, round(parse_quantity(settings['cpu']) * 1024))}")
    if settings["cpu_limit"]:
        limits.append(f"--cpus={parse_quantity(settings['cpu_limit']):.3f}")
    volumes = {"/etc/hacluster/ca.crt": str(CONFIG / "ca.crt")} | settings["volumes"]
    mounts = [mount_option(target, source) for target, source in volumes.items()]
    mounts[0] += ",readonly"
    # The client stays attached, so the output goes to the journal of the calling unit.
    common = ["--rm", "--pull=never", "--log-driver=none", f"--name={container}", f"--env-file=/dev/fd/{variables}"]
    return ["docker", "run", *common, *limits, *mounts, *options, "--", settings["image"], *command]


def run_to_completion(container: str, settings: Settings, command: list[str], seconds: int) -> int:
    arguments = docker_run(container, settings, [], command)
    try:
        return subprocess.run(arguments, stdin=subprocess.DEVNULL, close_fds=False, timeout=seconds).returncode
    except subprocess.TimeoutExpired:
        capture("docker", "rm", "--force", container)
        raise Failure(f"{container} did not finish within {seconds} s and was stopped") from None


def health_error(settings: Settings, address: str) -> str | None:
    """Requests the health path, and returns the reason if the request fails."""
    url = f"http://{address}:{settings['node_port']}{settings['health']}"
    result = curl("-o", "/dev/null", "-H", f"Host: {settings['host_name']}", url)
    return f"GET {settings['health']}: {result.stdout.strip()}" if result.returncode else None


def inspect(kind: str, name: str) -> Json:
    """Returns Docker's description of an image or container, which is empty if there is none."""
    result = capture("docker", kind, "inspect", "--", name)
    description: Json = {} if result.returncode else json.loads(result.stdout)[0]
    return description


def image_volumes(image: str) -> set[str]:
    return {os.path.normpath(path) for path in inspect("image", image).get("Config", {}).get("Volumes") or {}}


def unmapped_volumes(settings: Settings) -> list[str]:
    """Returns the paths at which the image keeps data in a volume that Docker deletes together with the container."""
    known = {os.path.normpath(path) for path in [*settings["volumes"], *settings.get("ephemeral_volumes", [])]}
    paths = sorted(image_volumes(settings["image"]) - known)
    return [path for path in paths if not any(Path(path).is_relative_to(scratch) for scratch in SCRATCH_DIRECTORIES)]


def refuse_unmapped_volumes(name: str, settings: Settings) -> None:
    for path in unmapped_volumes(settings):
        raise Failure(
            f"{settings['image']} keeps data in its VOLUME {path}, which every release and restart would delete. "
            f'Add "{path}" = "/srv/{name}/{Path(path).name}" to `volumes` of {name}, which keeps the current data, '
            f'or set ephemeral_volumes = ["{path}"]'
        )


def migration_of(settings: Settings | None) -> list[Any] | None:
    return [settings["image"], settings["migrate"], settings["database"]] if settings else None


def registry_of(image: str) -> str:
    """Returns the key of the image's registry in Docker's config.json."""
    first, separator, _ = image.partition("/")
    is_host = separator and first != "docker.io" and ("." in first or ":" in first or first == "localhost")
    return first if is_host else "https://index.docker.io/v1/"


class App:
    """One application on this node. Each name in COMMANDS is a method."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = STATE / name
        self.runtime = RUNTIME / name

    def desired(self) -> Settings:
        return read_object(CONFIG / f"{self.name}.json")

    def settings(self, slot: str) -> Settings:
        return read_object(self.state / f"{slot}.json")

    def current_slot(self) -> str | None:
        slot: str | None = read_json(self.state / "current.json")
        return slot

    def current(self) -> Settings | None:
        slot = self.current_slot()
        return self.settings(slot) if slot else None

    def released_slot(self) -> str:
        slot = self.current_slot()
        if not slot:
            raise Failure(f"{self.name} has no release on this node; run `hacluster apply`")
        return slot

    def unit(self, slot: str) -> str:
        return f"app-{self.name}@{slot}.service"

    def container(self, purpose: str) -> str:
        return f"app-{self.name}.{purpose}"

    def query_proxy(self, command: str) -> str:
        """Sends a command to HAProxy. A stopped proxy calls `route` when it starts, so that is not an error."""
        with contextlib.suppress(OSError):
            return send_haproxy_command(f"/run/app-{self.name}.proxy/admin.sock", command, timeout=10)
        return ""

    def open_connections(self, slot: str) -> int:
        rows = csv.DictReader(self.query_proxy("show stat").splitlines())
        return sum(int(row["scur"]) for row in rows if row["svname"] == slot)

    @contextlib.contextmanager
    def healthy_slots(self) -> Iterator[list[str]]:
        """Yields the healthy slots, oldest first, and points the proxy at the last slot that remains."""
        with file_lock(self.runtime / "lock"):
            slots = read_json(self.runtime / "healthy.json") or []
            yield slots
            write_durably(self.runtime / "healthy.json", json.dumps(slots))
            commands = [f"enable server app/{slots[-1]}", "enable frontend app"] if slots else ["disable frontend app"]
            commands += [f"disable server app/{slot}" for slot in SLOTS if slot not in slots[-1:]]
            self.query_proxy(";".join(commands))

    def withdraw(self, slot: str) -> None:
        with self.healthy_slots() as slots:
            if slot in slots:
                slots.remove(slot)

    def wait_for_services(self, settings: Settings) -> None:
        """Waits for the database and Redis, which other nodes may still be installing during a first apply."""
        for service in settings["services"]:

            def is_up(service: Settings = service) -> bool:
                return any(accepts_connections(address, service["port"]) for address in service["addresses"])

            wait_until(is_up, settings["start_timeout"])

    def new_directories(self, settings: Settings) -> dict[str, Path]:
        """Returns the directories of the node that the current release does not mount and that hold nothing yet."""
        mounted = (self.current() or {}).get("volumes", {})
        local = {target: Path(source) for target, source in settings["volumes"].items() if source.startswith("/")}
        new = {os.path.normpath(target): path for target, path in local.items() if mounted.get(target) != str(path)}
        return {target: path for target, path in new.items() if not path.exists() or is_empty_directory(path)}

    def anonymous_volumes(self) -> dict[str, str]:
        """Returns the location of each of the running container's unmapped volumes, by its path in the container."""
        slot = self.current_slot()
        mounts = inspect("container", self.container(slot)).get("Mounts", []) if slot else []
        mapped = self.settings(slot)["volumes"] if slot else {}
        volumes = (mount for mount in mounts if mount["Type"] == "volume" and mount["Destination"] not in mapped)
        return {mount["Destination"]: mount["Source"] for mount in volumes}

    @contextlib.contextmanager
    def carry_over_volumes(self, settings: Settings, slot: str | None) -> Iterator[None]:
        """Copies the running container's anonymous volumes into the empty directories that replace them.

        That container is frozen until the release has ended, because a later write would be lost.
        """
        anonymous = self.anonymous_volumes()
        copies = {
            anonymous[target]: path for target, path in self.new_directories(settings).items() if target in anonymous
        }
        if not slot or not copies:
            yield
            return
        self.withdraw(slot)
        wait_until(lambda: self.open_connections(slot) == 0, settings["stop_timeout"])
        capture("docker", "pause", self.container(slot))
        try:
            for source, path in copies.items():
                path.mkdir(parents=True, exist_ok=True)
                if (result := capture("cp", "--archive", "--no-target-directory", source, str(path))).returncode:
                    raise Failure(f"cannot copy the volume of {self.name} to {path}: {result.stdout.strip()}")
            os.sync()
            yield
        except Failure:
            for path in copies.values():
                capture("find", str(path), "-mindepth", "1", "-delete")
            with self.healthy_slots() as slots:
                slots.append(slot)
            raise
        finally:
            capture("docker", "unpause", self.container(slot))

    def create_volume_directories(self, settings: Settings) -> None:
        """Creates the missing directory of an image's VOLUME with the image's files and owner, as Docker would."""
        declared = image_volumes(settings["image"])
        for target, path in self.new_directories(settings).items():
            if target not in declared or path.exists():
                continue
            container = capture("docker", "create", "--pull=never", "--", settings["image"], "true").stdout.split()[-1]
            mounts = inspect("container", container).get("Mounts", [])
            path.parent.mkdir(parents=True, exist_ok=True)
            for source in (mount["Source"] for mount in mounts if mount["Destination"] == target):
                capture("cp", "--archive", "--no-target-directory", source, str(path))
            capture("docker", "rm", "--volumes", container)

    # The commands of playbook steps.

    def pull(self, image: str) -> None:
        login = json.load(sys.stdin)
        import tempfile

        with tempfile.TemporaryDirectory(dir="/run") as directory:
            if login:
                token = base64.b64encode(f"{login['username']}:{login['password']}".encode()).decode()
                Path(directory, "config.json").write_text(json.dumps({"auths": {registry_of(image): {"auth": token}}}))
                os.environ["DOCKER_CONFIG"] = directory
            result = capture("docker", "pull", "--quiet", "--", image)
        if result.returncode:
            raise Failure(f"cannot pull {image} for {self.name}: {result.stdout.strip()}")

    def is_migrated(self, image: str) -> bool:
        # A release implies its migration, even if another node ran that migration.
        done = [read_json(self.state / "migrated.json"), migration_of(self.current())]
        return self.desired()["image"] == image and migration_of(self.desired()) in done

    def migrate(self, image: str, seconds: str) -> None:
        settings = read_json(CONFIG / f"{self.name}.json")
        if not settings or settings["image"] != image:
            raise Failure(f"the migration of {self.name} was not started, because {image} is not on this node")
        refuse_unmapped_volumes(self.name, settings)
        # The release fills a directory that replaces an anonymous volume, so it must still be empty then.
        pending = self.anonymous_volumes().keys() & self.new_directories(settings).keys()
        settings["volumes"] = {to: source for to, source in settings["volumes"].items() if to not in pending}
        self.create_volume_directories(settings)
        settings["env"] |= settings["migration_env"]
        status = run_to_completion(self.container("migrate"), settings, settings["migrate"], int(seconds))
        if status:
            raise Failure(f"the migration of {self.name} exited with status {status}, so nothing was released")
        write_durably(self.state / "migrated.json", json.dumps(migration_of(settings)))

    def is_released(self, image: str) -> bool:
        return self.desired()["image"] == image and self.current() == self.desired()

    def start_slot(self, slot: str, outcome: str) -> None:
        """Starts a slot and waits until it is healthy. The error of a failure has its log, followed by `outcome`."""
        started = time.time()
        if capture("systemctl", "start", self.unit(slot)).returncode:
            capture("systemctl", "stop", self.unit(slot))
            capture("systemctl", "reset-failed", self.unit(slot))
            capture("journalctl", "--sync")
            log = capture("journalctl", "-qocat", "-n12", f"--since=@{started:.3f}", f"_SYSTEMD_UNIT={self.unit(slot)}")
            raise Failure(f"{log.stdout}{self.settings(slot)['image']} did not become healthy; {outcome}")

    def release(self) -> None:
        settings, old = self.desired(), self.current_slot()
        new = "green" if old == "blue" else "blue"
        refuse_unmapped_volumes(self.name, settings)
        if not old:
            self.wait_for_services(settings)
        capture("systemctl", "daemon-reload")
        capture("systemctl", "stop", self.unit(new))
        replaced = read_json(self.state / f"{new}.json")
        write_durably(self.state / f"{new}.json", json.dumps(settings))
        outcome = f"{self.settings(old)['image']} keeps running" if old else "there is no earlier release"
        with self.carry_over_volumes(settings, old):
            self.create_volume_directories(settings)
            self.start_slot(new, outcome)
            write_durably(self.state / "current.json", json.dumps(new))
        if old:
            capture("systemctl", "stop", self.unit(old))
            # The previous image stays for a rollback. Docker refuses to remove an image that a container uses.
            if replaced and replaced["image"] not in (settings["image"], self.settings(old)["image"]):
                capture("docker", "image", "rm", "--", replaced["image"])

    def is_healthy(self) -> bool:
        settings = self.settings(self.released_slot())
        if error := health_error(settings, settings["address"]):
            raise Failure(error)
        return True

    # The commands of systemd units.

    def start(self) -> None:
        subprocess.run(["systemctl", "start", "--no-block", self.unit(self.released_slot())], check=True)

    def route(self) -> None:
        with self.healthy_slots():
            pass

    def run_slot(self, slot: str) -> None:
        settings = self.settings(slot)
        # A power failure leaves the stopped container behind.
        capture("docker", "rm", "--force", "--volumes", self.container(slot))
        publish = [f"--publish={SLOTS[slot]}:{settings['node_port']}:{settings['port']}"]
        options = [] if settings["worker"] else publish
        os.execvp("docker", docker_run(self.container(slot), settings, options, settings["command"]))

    def admit(self, slot: str) -> None:
        settings, error = self.settings(slot), "it did not start"
        client = Path("/proc", os.environ.get("MAINPID", "none"))
        running_since = None

        def is_healthy() -> bool:
            nonlocal error, running_since
            if not client.exists():
                raise Failure("the container exited before it became healthy")
            if not settings["worker"]:
                error = health_error(settings, SLOTS[slot]) or ""
                return not error
            if not running_since and capture("docker", "top", self.container(slot)).returncode == 0:
                running_since = time.monotonic()
            return running_since is not None and time.monotonic() - running_since > WORKER_MIN_SECONDS

        if not wait_until(is_healthy, settings["start_timeout"]):
            capture("docker", "rm", "--force", "--volumes", self.container(slot))
            raise Failure(f"the container is not healthy after {settings['start_timeout']} s: {error}")
        with self.healthy_slots() as slots:
            slots[:] = [other for other in slots if other != slot] + [slot]

    def drain(self, slot: str) -> None:
        seconds = self.settings(slot)["stop_timeout"]
        self.withdraw(slot)
        wait_until(lambda: self.open_connections(slot) == 0, seconds)
        capture("docker", "stop", "-t", str(seconds), self.container(slot))

    def remove(self, slot: str) -> None:
        self.withdraw(slot)
        capture("docker", "rm", "--force", "--volumes", self.container(slot))

    def run_job(self, name: str) -> None:
        job = read_json(CONFIG / f"{self.name}.job-{name}.json")
        settings = self.settings(self.released_slot())
        for node in job["preferred_nodes"]:
            if accepts_connections(node["address"], settings["node_port"]):
                print(f"skipped, because {node['name']} runs the job")
                return
        container = self.container(f"job-{name}")
        capture("docker", "rm", "--force", "--volumes", container)
        if status := run_to_completion(container, settings, job["command"], job["timeout"]):
            raise Failure(f"the job {name} exited with status {status}")

    # The commands of `hacluster exec` and `hacluster status`.

    def exec(self, *command: str) -> None:
        os.execvp("docker", ["docker", "exec", self.container(self.released_slot()), *command])

    def report(self) -> None:
        failed = capture("systemctl", "list-units", "--failed", "--output=json", f"app-{self.name}.job-*.service")
        jobs = [unit["unit"].split(".")[1].removeprefix("job-") for unit in json.loads(failed.stdout)]
        settings = self.current()
        is_healthy = settings is not None and not health_error(settings, settings["address"])
        report = {"image": settings and settings["image"], "is_healthy": is_healthy, "failed_jobs": jobs}
        print(json.dumps(report | {"unmapped_volumes": unmapped_volumes(settings) if settings else []}))


COMMANDS = ["pull", "is-migrated", "migrate", "is-released", "release", "is-healthy", "start", "route", "run-slot"]
COMMANDS += ["admit", "drain", "remove", "run-job", "exec", "report"]


def main(arguments: list[str]) -> int | str:
    if len(arguments) < 2 or arguments[0] not in COMMANDS:
        return f"usage: hacluster-app {'|'.join(COMMANDS)} APP [ARGUMENT...]"
    os.umask(0o077)
    with exit_on(Failure, FileNotFoundError):
        return int(getattr(App(arguments[1]), arguments[0].replace("-", "_"))(*arguments[2:]) is False)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
