"""Runs a new image's migration on a branch, and checks the health of that image and of the released one.

Standard input has the request as JSON, and the last line of the output has the results. The containers share a network
without an interface. In it, every address is local, and only the database's ports lead anywhere: to the branch.
"""

import contextlib
import ctypes
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from hacluster_node.common import Failure, Json, capture, exit_on, file_lock, run, wait_until, write_durably

from .container import Settings, docker_run, inspect, release_error
from .images import load_image, pull_image, read_json
from .main import WORKER_MIN_SECONDS, App, summarize_log

EMPTY_IMAGE = "localhost/hacluster-check"
CLONE_NEWNET = 0x40000000


def for_branch(settings: Settings) -> Settings:
    """Removes the writable volumes, the pool's name for reads, and the check of the server's name."""

    def adapted(texts: Json) -> Json:
        database = f"/{settings['database']}"
        return {
            name: text.replace("sslmode=verify-full", "sslmode=verify-ca").replace(f"{database}_read?", f"{database}?")
            for name, text in texts.items()
        }

    kept = settings.get("read_only_volumes", [])
    texts = {
        key: adapted(settings[key]) for key in ("env", "migration_env", "files", "migration_files") if key in settings
    }
    volumes = {target: source for target, source in settings["volumes"].items() if target in kept}
    scratch = [f"--tmpfs={target}:mode=1777,exec" for target in settings["volumes"] if target not in kept]
    return settings | texts | {"volumes": volumes, "scratch": scratch, "node_port": settings["port"]}


class Check:
    def __init__(self, app: App) -> None:
        self.app, self.holder, self.container = app, app.container("check-network"), app.container("check")

    def fetch(self, image: str, login: Json | None) -> None:
        """Gets the image, which stays for its release, and removes the one from the previous check."""
        if login is None:
            load_image(image)
        elif not inspect("image", image):
            pull_image(image, login, None)
        record, history = self.app.state / "checked.json", self.app.history
        if (previous := read_json(record)) not in {None, image, *history.fetched(), *history.needed()}:
            capture("docker", "image", "rm", "--", previous)
        write_durably(record, json.dumps(image))

    @contextlib.contextmanager
    def isolated_network(self, ports: list[int], branch: str, seconds: int) -> Iterator[None]:
        """Starts a container that only holds the network, and moves this process into it."""
        relay = f"hacluster-check-{self.app.name}"

        def remove() -> None:
            capture("docker", "rm", "--force", "--volumes", self.container, self.holder)
            capture("systemctl", "stop", f"{relay}.socket", f"{relay}.service")
            capture("docker", "image", "rm", EMPTY_IMAGE)

        remove()
        try:
            run("docker", "import", "-", EMPTY_IMAGE, input="\0" * 1024)
            mounts = [f"--volume={path}:{path}:ro" for path in ("/usr", "/lib", "/lib64") if os.path.exists(path)]
            options = ["--detach", "--rm", "--network=none", f"--name={self.holder}", *mounts]
            run("docker", "run", *options, EMPTY_IMAGE, "/usr/bin/sleep", str(seconds))
            network = f"/proc/{inspect('container', self.holder)['State']['Pid']}/ns/net"
            sockets = [f"NetworkNamespacePath={network}", *(f"ListenStream=0.0.0.0:{port}" for port in ports)]
            proxy = ["/usr/lib/systemd/systemd-socket-proxyd", branch]
            run("systemd-run", "--collect", f"--unit={relay}", *(f"--socket-property={one}" for one in sockets), *proxy)
            with open(network) as namespace:
                if ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET):
                    raise Failure("cannot enter the network of the check")
            run("ip", "route", "add", "local", "default", "dev", "lo")
            yield
        finally:
            remove()

    @contextlib.contextmanager
    def running(self, settings: Settings, command: list[str], log: Path) -> Iterator[subprocess.Popen[bytes]]:
        options = [f"--network=container:{self.holder}", *settings["scratch"]]
        arguments = docker_run(self.container, self.app.with_files("check", settings), options, command)
        with (
            log.open("wb") as file,
            subprocess.Popen(arguments, stdin=subprocess.DEVNULL, stdout=file, stderr=file, close_fds=False) as child,
        ):
            try:
                yield child
            finally:
                # The container may not exist yet, and its name is free only after its removal.
                wait_until(
                    lambda: (
                        capture("docker", "rm", "--force", "--volumes", self.container) and child.poll() is not None
                    ),
                    60,
                )

    def migrate(self, settings: Settings, seconds: int, log: Path) -> Json:
        files = settings.get("migration_files", settings.get("files", {}))
        settings = settings | {"env": settings["env"] | settings["migration_env"], "files": files}
        started = time.monotonic()
        with self.running(settings, settings["migrate"], log) as child:
            is_finished = wait_until(lambda: child.poll() is not None, seconds, 0.02)
            error = (
                f"it exited with status {child.returncode}" if is_finished else f"it did not finish within {seconds} s"
            )
            result = {"seconds": time.monotonic() - started, "error": None if child.returncode == 0 else error}
        return result | {"log": summarize_log(log.read_text(errors="replace"))}

    def health(self, settings: Settings, log: Path) -> Json:
        error: str | None = None
        with self.running(settings, settings["command"], log) as child:

            def is_decided() -> bool:
                nonlocal error
                if child.poll() is not None:
                    error = "the container exited"
                    return True
                error = None if settings["worker"] else release_error(settings, "127.0.0.1")
                return not (error or settings["worker"])

            wait_until(is_decided, WORKER_MIN_SECONDS if settings["worker"] else settings["start_timeout"])
        return {"image": settings["image"], "error": error, "log": summarize_log(log.read_text(errors="replace"))}


def main(request: Json) -> Json:
    app, seconds = App(request["app"]), request["seconds"]
    check, new, current = Check(app), for_branch(request["settings"]), app.current()
    results: Json = {}
    with file_lock(app.runtime / "check.lock"), tempfile.TemporaryDirectory(dir="/run") as directory:
        log = Path(directory, "log")
        check.fetch(new["image"], request["login"])
        with check.isolated_network(request["ports"], request["branch"], 4 * seconds):
            # An application that needs more than its database is unhealthy here whatever the schema.
            if current:
                results["before"] = check.health(for_branch(current), log)
            if new["migrate"]:
                results["migration"] = check.migrate(new, seconds, log)
            if not results.get("migration", {}).get("error"):
                results["new"] = check.health(new, log)
                if current and not results["before"]["error"]:
                    results["current"] = check.health(for_branch(current), log)
    return results


if __name__ == "__main__":
    os.umask(0o077)
    for stop in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop, lambda *_: sys.exit("interrupted"))
    with exit_on(Failure, OSError):
        print(json.dumps(main(json.load(sys.stdin))))
