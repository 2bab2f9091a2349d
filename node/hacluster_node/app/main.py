"""Runs and releases an application's Docker container on this node.

An application has two colours, blue and green, each with its own copy of the settings. A slot is a systemd unit that
runs one container of a colour. A release starts the slots of the unused colour, and stops the others only after the new
containers are healthy.
"""

import contextlib
import fcntl
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure, capture, exit_on, read_object, wait_until, write_durably
from hacluster_node.network import accepts_connections
from hacluster_node.systemd import active_states, is_scheduled, next_run

from .container import (
    CONFIG,
    Settings,
    create_volume,
    docker_run,
    health_error,
    image_volumes,
    inspect,
    refuse_unmapped_volumes,
    release_error,
    request,
    run_to_completion,
    unmapped_volumes,
)
from .images import STATE, History, load_image, pull_image, read_json
from .pause import Pause
from .peers import BOOT_SECONDS, ELECTION_SECONDS, announce_release, claim_run, node_with_later_release
from .proxy import RUNTIME, Proxy, address_of, colour_of

DATA_LOCKS = Path("/run/hacluster-data")
# A worker has no health check, so it counts as healthy after it has run for this long.
WORKER_MIN_SECONDS = 5
# A container is restarted if it fails this many liveness checks in a row.
LIVENESS_FAILURES = 6
LIVENESS_INTERVAL = 10
ERROR_LINE = r"(?i)(error|exception|fatal|panic|caused by)\b|not found|no such file|permission denied"
STACK_FRAME = r"\s*(at |from \S+:\d|File \"|\.\.\. \d+ )"


def is_empty_directory(path: Path) -> bool:
    return path.is_dir() and all(entry.name == "lost+found" for entry in path.iterdir())


def summarize_log(log: str) -> str:
    """Returns the first and the last errors of a log, and its end. A stack trace would push the cause out of view."""
    lines = [line for line in log.splitlines() if line.strip() and not re.match(STACK_FRAME, line)]
    errors = list(dict.fromkeys(line for line in lines[:-8] if re.search(ERROR_LINE, line)))
    return "".join(f"{line}\n" for line in [*errors[:2], *errors[2:][-2:], *["..."] * bool(errors), *lines[-8:]])


def migration_of(settings: Settings | None) -> list[Any] | None:
    return [settings["image"], settings["migrate"], settings["database"]] if settings else None


class App:
    """One application on this node. Each name in COMMANDS is a method."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = STATE / name
        self.runtime = RUNTIME / name
        self.history = History(name)
        self.proxy = Proxy(name)
        self.pause = Pause(name)
        # Exists if this node has missed a release, until it gets the next one.
        self.outdated = self.runtime / "outdated"

    def desired(self) -> Settings:
        return read_object(CONFIG / f"{self.name}.json")

    def settings(self, slot: str) -> Settings:
        return read_object(self.state / f"{colour_of(slot)}.json")

    def slots(self, colour: str) -> list[str]:
        return [colour, *(f"{colour}-{number + 1}" for number in range(1, self.settings(colour).get("containers", 1)))]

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

    def require_latest_release(self) -> None:
        """Fails if the node was down during a release, whose migration may not suit the old code."""
        if (self.runtime / "started").exists():
            return
        self.pause.catch_up(BOOT_SECONDS)
        settings, released = self.settings(self.released_slot()), (self.state / "current.json").stat().st_mtime
        if node := node_with_later_release(self.name, settings, released):
            write_durably(self.outdated, node)
            raise Failure(f"error: {self.name} is outdated on this node, which has missed the release on {node}")
        write_durably(self.runtime / "started", "")
        self.outdated.unlink(missing_ok=True)

    def unit(self, slot: str) -> str:
        return f"app-{self.name}@{slot}.service"

    def container(self, purpose: str) -> str:
        return f"app-{self.name}.{purpose}"

    def with_files(self, purpose: str, settings: Settings) -> Settings:
        """Writes a container's configuration files, and returns its settings with their mounts.

        Every user of the container can read the files. On the node, only root can enter their directory.
        """
        mounts = {}
        for index, (target, text) in enumerate(settings.get("files", {}).items()):
            path = self.runtime / "files" / f"{purpose}.{index}"
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            write_durably(path, text, 0o444)
            mounts[target] = str(path)
        read_only = [*settings.get("read_only_volumes", []), *mounts]
        return settings | {"volumes": settings["volumes"] | mounts, "read_only_volumes": read_only}

    def stop_slots(self, colour: str = "") -> None:
        capture("systemctl", "stop", self.unit(f"{colour}*"))

    def withdraw(self, slot: str, seconds: int) -> None:
        """Sends a slot no new connections, and waits for its open ones."""
        self.proxy.withdraw(slot)
        wait_until(lambda: not self.proxy.connections().get(slot), seconds)

    def wait_for_services(self, settings: Settings) -> None:
        """Waits for the database and Redis, which other nodes may still be installing during a first apply."""
        for service in settings["services"]:

            def is_up(service: Settings = service) -> bool:
                return any(accepts_connections(address, service["port"]) for address in service["addresses"])

            wait_until(is_up, settings["start_timeout"])

    def stores(self) -> list[str]:
        """Returns the data stores that guard the application's containers."""
        guards = Path(f"/etc/systemd/system/{self.unit('')}.d").glob("hacluster-data-*.conf")
        return sorted(guard.stem.removeprefix("hacluster-data-") for guard in guards)

    def require_data(self) -> None:
        """Fails if a volume has lost data that a backup has. New files would hide that loss."""
        for store in self.stores():
            if (result := capture("/usr/local/sbin/hacluster-data", "guard", store)).returncode:
                raise Failure(result.stdout.strip())

    @contextlib.contextmanager
    def writing_data(self) -> Iterator[None]:
        """Guards a one-off container, and delays the backups that stop the application until it has ended."""
        with contextlib.ExitStack() as locks:
            for store in self.stores():
                DATA_LOCKS.mkdir(exist_ok=True)
                fcntl.flock(locks.enter_context((DATA_LOCKS / f"{store}.writers.lock").open("w")), fcntl.LOCK_SH)
            self.require_data()
            yield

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
        self.withdraw(slot, settings["stop_timeout"])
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
            self.proxy.admit(slot)
            raise
        finally:
            capture("docker", "unpause", self.container(slot))

    def create_volume_directories(self, settings: Settings) -> None:
        """Creates the missing directories of named volumes and of the image's own volumes."""
        declared = image_volumes(settings["image"]) | set(map(os.path.normpath, settings.get("named_volumes", [])))
        for target, path in self.new_directories(settings).items():
            if target in declared and not path.exists():
                create_volume(settings, target, path)

    def replaced_volumes(self, settings: Settings) -> set[str]:
        """Returns the anonymous volumes whose data the release of `settings` moves into directories."""
        return self.anonymous_volumes().keys() & self.new_directories(settings).keys()

    # The commands of playbook steps.

    def pull(self, image: str) -> None:
        self.history.add_image(image)
        self.history.remove_unused(keep=image)
        pull_image(image, **json.load(sys.stdin))

    def load(self, image: str) -> None:
        self.history.add_image(image)
        load_image(image)
        self.history.remove_unused(keep=image)

    def is_migrated(self, migration: str) -> bool:
        """A release implies its migration, even if another node ran that migration."""
        return json.loads(migration) in [read_json(self.state / "migrated.json"), migration_of(self.current())]

    def migrate(self, image: str, seconds: str) -> None:
        settings = read_json(CONFIG / f"{self.name}.json")
        if not settings or settings["image"] != image:
            raise Failure(f"the migration of {self.name} was not started, because {image} is not on this node")
        refuse_unmapped_volumes(self.name, settings)
        # The release fills a directory that replaces an anonymous volume, so it must still be empty then.
        pending = self.replaced_volumes(settings)
        settings["volumes"] = {to: source for to, source in settings["volumes"].items() if to not in pending}
        settings["env"] |= settings["migration_env"]
        settings["files"] = settings.get("migration_files", settings.get("files", {}))
        with self.writing_data():
            self.create_volume_directories(settings)
            settings = self.with_files("migrate", settings)
            status = run_to_completion(self.container("migrate"), settings, settings["migrate"], int(seconds))
        if status:
            self.history.add_release(self.history.releases(), image, is_ok=False)
            raise Failure(f"the migration of {self.name} exited with status {status}, so nothing was released")
        write_durably(self.state / "migrated.json", json.dumps(migration_of(settings)))

    def is_released(self, image: str) -> bool:
        is_current = self.desired()["image"] == image and self.current() == self.desired()
        return is_current and not self.history.unused() and not self.outdated.exists()

    def start_slots(self, colour: str, outcome: str) -> None:
        """Starts the slots and waits until they are healthy. An error has their log, followed by `outcome`."""
        started, units = time.time(), list(map(self.unit, self.slots(colour)))
        if capture("systemctl", "start", *units).returncode:
            self.stop_slots(colour)
            capture("systemctl", "reset-failed", *units)
            capture("journalctl", "--sync")
            selection = ["-n2000", f"--since=@{started:.3f}", *(f"_SYSTEMD_UNIT={unit}" for unit in units)]
            log = summarize_log(capture("journalctl", "-qocat", *selection).stdout)
            raise Failure(f"{log}{self.settings(colour)['image']} did not become healthy; {outcome}")

    def start_released_slots(self) -> None:
        if not self.pause.is_stopped():
            units = map(self.unit, self.slots(self.released_slot()))
            subprocess.run(["systemctl", "start", "--no-block", *units], check=True)

    def replace(self, settings: Settings) -> None:
        """Starts the unused colour with `settings`, unless the application is stopped, and stops the other."""
        old = self.current_slot()
        new = "green" if old == "blue" else "blue"
        capture("systemctl", "daemon-reload")
        self.stop_slots(new)
        write_durably(self.state / f"{new}.json", json.dumps(settings))
        outcome = f"{self.settings(old)['image']} keeps running" if old else "there is no earlier release"
        # Stopping a container deletes its anonymous volumes, so it keeps running while they are copied.
        stopped = old if settings.get("stop_first") and not self.replaced_volumes(settings) else None
        with self.carry_over_volumes(settings, old):
            self.create_volume_directories(settings)
            if stopped:
                self.stop_slots(stopped)
                outcome = f"{self.settings(stopped)['image']} is starting again"
            try:
                if not self.pause.is_stopped():
                    self.start_slots(new, outcome)
            except Failure:
                if stopped and not self.outdated.exists():
                    self.start_released_slots()
                raise
            write_durably(self.state / "current.json", json.dumps(new))
        if old:
            self.stop_slots(old)

    def release(self) -> None:
        settings, earlier = self.desired(), self.history.releases()
        self.history.add_image(settings["image"])
        if self.current() != settings:
            refuse_unmapped_volumes(self.name, settings)
            self.require_data()
            if not self.current():
                self.wait_for_services(settings)
                self.pause.catch_up(ELECTION_SECONDS)
                self.route()
            try:
                self.replace(settings)
            finally:
                self.history.add_release(earlier, settings["image"], is_ok=self.current() == settings)
        announce_release(self.name, settings)
        self.outdated.unlink(missing_ok=True)
        self.history.remove_unused()

    def forget(self) -> None:
        """Deletes the images and the stored settings of an application that has left this node. Its volumes stay."""
        self.stop_slots()
        others = [History(state.name) for state in STATE.glob("*") if state != self.state]
        needed = [other.needed() for other in others if (CONFIG / f"{other.name}.json").exists()]
        for image in (self.history.fetched() | self.history.needed()).difference(*needed):
            capture("sh", "-c", 'docker image rm -- "$1"', "sh", image)  # Docker may be gone too.
        capture("sh", "-c", 'docker network prune --force --filter "label=hacluster.app=$1"', "sh", self.name)
        capture("rm", "-rf", self.state, self.runtime)

    def is_healthy(self) -> bool:
        settings = self.settings(self.released_slot())
        if self.pause.is_stopped():
            return True
        if error := health_error(settings, settings["address"]):
            raise Failure(error)
        return True

    # The commands of systemd units.

    def start(self) -> None:
        self.require_latest_release()
        self.route()
        self.start_released_slots()

    def route(self) -> None:
        self.proxy.admit()

    def run_slot(self, slot: str) -> None:
        settings = self.with_files(slot, self.settings(slot))
        # A power failure leaves the stopped container behind.
        capture("docker", "rm", "--force", "--volumes", self.container(slot))
        publish = [f"--publish={address_of(slot)}:{settings['node_port']}:{settings['port']}"]
        options = [] if settings["worker"] else publish
        if settings.get("has_login"):
            options.append(f"--network={self.own_network(settings['node_port'])}")
        # The child stays in the unit, so systemd ends it together with the container.
        if settings.get("liveness") and os.fork() == 0:
            return self.watch_liveness(slot, settings)
        os.execvp("docker", docker_run(self.container(slot), settings, options, settings["command"]))

    def own_network(self, port: int) -> str:
        """Returns a network without other containers, which could bypass the login. The firewall knows its bridge."""
        name, labels = f"hacluster-login-{port}", [f"--label=hacluster.app={self.name}"]
        # This fails if the network exists. After any other failure, the container does not start.
        capture("docker", "network", "create", *labels, f"--opt=com.docker.network.bridge.name=br-login{port}", name)
        return name

    def watch_liveness(self, slot: str, settings: Settings) -> None:
        """Kills the slot's container if it hangs while it receives requests. systemd then starts another."""
        failures, error = 0, None
        while failures < LIVENESS_FAILURES:
            time.sleep(LIVENESS_INTERVAL)
            is_serving = slot in self.proxy.healthy()
            error = request(settings, address_of(slot), settings["liveness"])[0] if is_serving else None
            failures = failures + 1 if error else 0
        print(f"restarting the container after {failures} failed liveness checks: {error}", flush=True)
        capture("docker", "kill", self.container(slot))

    def admit(self, slot: str) -> None:
        settings, error = self.settings(slot), "it did not start"
        client = Path("/proc", os.environ.get("MAINPID", "none"))
        running_since = None
        # A released version must start again after a reboot, even while a page behind a redirect fails.
        check = health_error if colour_of(slot) == self.current_slot() else release_error

        def is_healthy() -> bool:
            nonlocal error, running_since
            if not client.exists():
                raise Failure("the container exited before it became healthy")
            if not settings["worker"]:
                error = check(settings, address_of(slot)) or ""
                return not error
            if not running_since and capture("docker", "top", self.container(slot)).returncode == 0:
                running_since = time.monotonic()
            return running_since is not None and time.monotonic() - running_since > WORKER_MIN_SECONDS

        if not wait_until(is_healthy, settings["start_timeout"]):
            capture("docker", "rm", "--force", "--volumes", self.container(slot))
            raise Failure(f"the container is not healthy after {settings['start_timeout']} s: {error}")
        self.proxy.admit(slot)

    def drain(self, slot: str) -> None:
        seconds = self.settings(slot)["stop_timeout"]
        self.withdraw(slot, seconds)
        capture("docker", "stop", "-t", str(seconds), self.container(slot))

    def remove(self, slot: str) -> None:
        self.proxy.withdraw(slot)
        capture("docker", "rm", "--force", "--volumes", self.container(slot))

    def run_job(self, name: str) -> None:
        job = read_json(CONFIG / f"{self.name}.job-{name}.json")
        settings = self.settings(self.released_slot())
        if self.pause.is_stopped():
            print(f"skipped, because {self.name} is stopped")
            return
        for node in job["preferred_nodes"]:
            if accepts_connections(node["address"], settings["node_port"]):
                print(f"skipped, because {node['name']} runs the job")
                return
        if self.outdated.exists():
            print("skipped, because this node has missed a release")
            return
        # systemd sets the variable for a timer. A manual start repeats a run on purpose.
        if is_scheduled() and (other := claim_run(self.name, name, job["schedule"])):
            print(f"skipped, because {other} has claimed the run")
            return
        container, settings = self.container(f"job-{name}"), self.with_files(f"job-{name}", settings)
        capture("docker", "rm", "--force", "--volumes", container)
        last_run = self.state / f"job-{name}.ran"
        last_run.touch()
        record, run = last_run.with_suffix(".json"), {"time": int(time.time()), "result": "unfinished"}
        write_durably(record, json.dumps(run))
        status = None
        try:
            with self.writing_data():
                if status := run_to_completion(container, settings, job["command"], job["timeout"]):
                    raise Failure(f"the job {name} exited with status {status}")
        finally:
            last_run.touch()
            write_durably(record, json.dumps(run | {"result": "succeeded" if status == 0 else "failed"}))

    def job_due(self, name: str) -> None:
        """Prints the time of the first run after the job's last activity on this node, or 0 if there is none."""
        job, last_run = CONFIG / f"{self.name}.job-{name}.json", self.state / f"job-{name}.ran"
        since = max(path.stat().st_mtime for path in (job, last_run, self.pause.path) if path.exists())
        is_running = inspect("container", self.container(f"job-{name}"))
        due = next_run(read_json(job)["schedule"], time.time() if is_running else since)
        print(0 if self.pause.is_stopped() else due)

    # The commands of `hacluster app`, `hacluster exec` and `hacluster status`.

    def running_container(self) -> str:
        if self.pause.is_stopped():
            raise Failure(f"{self.name} is stopped; use a new container with `hacluster app run {self.name} COMMAND`")
        return self.container(self.released_slot())

    def exec(self, *command: str) -> None:
        os.execvp("docker", ["docker", "exec", self.running_container(), *command])

    def attach(self, streams: str, *command: str) -> None:
        os.execvp("docker", ["docker", "exec", streams, self.running_container(), *command])

    def run(self, streams: str, *command: str) -> None:
        container, settings = self.container(f"run-{os.getpid()}"), self.settings(self.released_slot())
        self.require_data()
        os.execvp("docker", docker_run(container, self.with_files("run", settings), [streams], list(command)))

    def startable_settings(self) -> Settings:
        settings = self.settings(self.released_slot())
        if self.outdated.exists():
            raise Failure(f"this node has missed a release of {self.name}; run `hacluster apply`")
        refuse_unmapped_volumes(self.name, settings)
        self.require_data()
        return settings

    def restart(self) -> None:
        if self.pause.is_stopped():
            raise Failure(f"{self.name} is stopped; run `hacluster app start {self.name}`")
        self.replace(self.startable_settings())

    def stop(self, operator: str) -> None:
        """Shows the maintenance page, and ends the containers and the running jobs."""
        if settings := self.current():
            refuse_unmapped_volumes(self.name, settings)
        self.pause.store(True, operator)
        self.route()
        self.pause.announce()
        capture("systemctl", "stop", self.unit("*"), f"app-{self.name}.job-*.service")
        if jobs := capture("docker", "ps", "--quiet", f"--filter=name=^{self.container('job-')}").stdout.split():
            capture("docker", "stop", *jobs)

    def resume(self, operator: str) -> None:
        """The maintenance page stays until every container is healthy."""
        if self.pause.is_stopped() and (colour := self.current_slot()):
            self.startable_settings()
            self.start_slots(colour, f"{self.name} stays stopped")
        self.pause.store(False, operator)
        self.route()
        self.pause.announce()

    def report(self) -> None:
        names = sorted(path.stem.partition(".job-")[2] for path in CONFIG.glob(f"{self.name}.job-*.json"))
        states = active_states(*(f"app-{self.name}.job-{name}.service" for name in names))
        jobs = [name for name, state in zip(names, states, strict=True) if state == "failed"]
        settings = self.current()
        error, redirect = request(settings, settings["address"], settings["health"]) if settings else ("none", "")
        report = {"image": settings and settings["image"], "is_healthy": not error, "failed_jobs": jobs}
        report["stopped"] = self.pause.record() if self.pause.is_stopped() else None
        report["containers"] = len(self.proxy.healthy())
        report["health_redirect"] = redirect.partition("?")[0] or None
        print(json.dumps(report | {"unmapped_volumes": unmapped_volumes(settings) if settings else []}))


COMMANDS = ["pull", "is-migrated", "migrate", "is-released", "release", "is-healthy", "start", "route", "run-slot"]
COMMANDS += ["admit", "drain", "remove", "run-job", "exec", "report", "load", "attach", "run", "restart"]
COMMANDS += ["forget", "job-due", "stop", "resume"]


def main(arguments: list[str]) -> int | str:
    if len(arguments) < 2 or arguments[0] not in COMMANDS:
        return f"usage: hacluster-app {'|'.join(COMMANDS)} APP [ARGUMENT...]"
    os.umask(0o077)
    with exit_on(Failure, FileNotFoundError):
        return int(getattr(App(arguments[1]), arguments[0].replace("-", "_"))(*arguments[2:]) is False)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
