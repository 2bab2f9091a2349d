#!/usr/bin/python3
"""Managed by hacluster. Runs a Compose project, backs it up, and restores it on its standby.

The two nodes of a project talk over mutual TLS. A request is one line of JSON, which an archive may follow, and the
response is one line of JSON. A node restores an archive only if that is its newest one and came from the other node.
"""

import contextlib
import fcntl
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO

CONFIG = Path("/etc/hacluster/compose")
STATE = Path("/var/lib/hacluster-compose")
PORT = 8407
COMMON_NAME = "hacluster compose"
# The time that the other node has to stop the project during a planned move.
HANDOVER_SECONDS = 60
HEALTH_SECONDS = 240

Message = dict[str, Any]


class Failure(Exception):
    """An error that is reported without a traceback."""


def run(*command: str | Path) -> str:
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    if result.returncode:
        raise Failure("\n".join(result.stderr.splitlines()[-8:]) or f"{command[0]} exited with {result.returncode}")
    return result.stdout


def timestamp() -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())


def tls_context(purpose: ssl.Purpose) -> ssl.SSLContext:
    context = ssl.create_default_context(purpose, cafile="/etc/hacluster/pki/ca.crt")
    context.load_cert_chain(CONFIG / "node.crt", CONFIG / "node.key")
    context.verify_mode, context.minimum_version = ssl.CERT_REQUIRED, ssl.TLSVersion.TLSv1_3
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


class Project:
    """One project on this node. Each name in COMMANDS is a method."""

    def __init__(self, name: str) -> None:
        if not re.fullmatch("[a-z0-9-]+", name):
            raise Failure(f"{name!r} is not a project name")
        self.name, self.directory, self.state = name, CONFIG / name, STATE / name
        self.label = f"--filter=label=com.docker.compose.project={name}"

    @property
    def settings(self) -> Message:
        settings: Message = json.loads((self.directory / "project.json").read_bytes())
        return settings

    def compose(self, *arguments: str, file: str | None = None) -> str:
        options = [f"--project-name={self.name}", f"--project-directory={self.directory}"]
        return run("docker", "compose", *options, f"--file={file or self.directory / 'compose.yaml'}", *arguments)

    @contextlib.contextmanager
    def lock(self) -> Iterator[None]:
        self.state.mkdir(parents=True, exist_ok=True)
        with open(self.state / "lock", "w") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def archives(self) -> list[Path]:
        """Returns the backups, oldest first. Each is named TIME_NODE.tar.gz."""
        return sorted(self.state.glob("*_*.tar.gz"))

    def data_paths(self) -> list[str]:
        """Returns the named volumes and the directories, relative to the root directory."""
        names = run("docker", "volume", "ls", "--quiet", self.label).split()
        volumes = json.loads(run("docker", "volume", "inspect", *names)) if names else []
        # A volume with options, such as an NFS export, keeps its data elsewhere.
        local = [volume["Mountpoint"] for volume in volumes if volume["Driver"] == "local" and not volume["Options"]]
        return [path.strip("/") for path in local + self.settings["directories"]]

    def pack(self, archive: Path) -> None:
        paths = [path for path in self.data_paths() if Path("/", path).exists()]
        run("tar", "-czf", archive, "--numeric-owner", "--xattrs", "-C", "/", "-T", "/dev/null", "--", *paths)

    def keep(self, partial: Path, name: str) -> None:
        run("sync", partial)
        partial.replace(self.state / name)
        run("sync", self.state)
        for old in self.archives()[: -self.settings["retention"]]:
            old.unlink()

    def describe(self) -> Message:
        return {
            "is_running": bool(run("docker", "ps", "--quiet", self.label)),
            "is_active": self.settings["is_active"],
            "changed_at": (self.directory / "project.json").stat().st_mtime,
        }

    def query_peer(self, archive: Path | None = None) -> Message:
        """Returns the state of the other node, and first sends it `archive`."""
        peer, context = self.settings["peer"], tls_context(ssl.Purpose.SERVER_AUTH)
        upload = {"archive": archive.name, "size": archive.stat().st_size} if archive else {}
        plain = socket.create_connection((peer, PORT), 5)
        # A busy node must not be mistaken for one that is down.
        plain.settimeout(300 if archive else 60)
        with context.wrap_socket(plain, server_hostname=peer) as tls:
            tls.sendall(json.dumps({"project": self.name, **upload}).encode() + b"\n")
            if archive:
                with archive.open("rb") as file:
                    tls.sendfile(file)
            response: Message = json.loads(tls.makefile().readline() or '{"error": "no response"}')
        if "error" in response:
            raise ConnectionError(response["error"])
        return response

    def receive(self, stream: BinaryIO, name: str, size: int) -> None:
        if self.settings["is_active"] or not re.fullmatch(r"\d{8}T\d{6}Z_[a-z0-9-]+\.tar\.gz", name):
            raise Failure(f"this node is not the standby of {self.name}")
        with self.lock():
            with open(self.state / "partial", "wb") as file:
                while size > 0:
                    if not (chunk := stream.read(min(size, 1 << 20))):
                        raise Failure("the archive is incomplete")
                    size -= file.write(chunk)
            self.keep(self.state / "partial", name)

    def belongs_to_peer(self) -> bool:
        """Returns whether the other node runs the project, or was made active more recently than this node."""
        try:
            peer = self.query_peer()
        except OSError:
            return False
        return bool(peer["is_running"] or (peer["is_active"] and peer["changed_at"] > self.describe()["changed_at"]))

    def wait_for_handover(self) -> None:
        deadline = time.monotonic() + HANDOVER_SECONDS
        while self.settings["peer"] and self.belongs_to_peer():
            # After a power failure, Docker restarts the containers on its own, even if they were stopped.
            self.compose("down", "--remove-orphans")
            if time.monotonic() > deadline:
                raise Failure(f"{self.name} is active on {self.settings['peer']}; run `hacluster apply`")
            time.sleep(2)

    def restore_if_due(self) -> None:
        archives, restored, marker = self.archives(), self.state / "restored", self.state / "standby"
        if not archives:
            if marker.exists() and not run("docker", "volume", "ls", "--quiet", self.label):
                raise Failure(f"this standby has no backup of {self.name}; to start without data, delete {marker}")
            return
        newest = archives[-1]
        is_own = newest.name.endswith(f"_{self.settings['node']}.tar.gz")
        if not is_own and not (restored.exists() and restored.read_text() == newest.name):
            self.replace_data(newest, newest.name.partition("_")[0])
            restored.write_text(newest.name)
            run("sync")

    def replace_data(self, archive: Path, time_label: str) -> None:
        members = set(run("tar", "-tzf", archive).splitlines())
        self.compose("create", "--no-recreate")
        paths = [path for path in self.data_paths() if f"{path}/" in members]
        if members and not paths:
            raise Failure(f"{archive} contains no volume or directory of {self.name}")
        self.compose("stop")
        # An interrupted restore must not overwrite the copy of the previous data.
        previous = self.state / f"before-{time_label}.tgz"
        if not previous.exists():
            self.pack(self.state / "partial")
            (self.state / "partial").replace(previous)
        for path in paths:
            if Path("/", path).exists():
                run("find", Path("/", path), "-xdev", "-mindepth", "1", "-delete")
            run("tar", "-xzf", archive, "--numeric-owner", "--xattrs", "--xattrs-include=*", "-C", "/", "--", path)
        print(f"restored {archive}; the previous data is in {previous}")

    def pull(self, file: str) -> None:
        self.compose("config", "--quiet", file=file)
        self.compose("pull", "--quiet", "--policy=missing", file=file)

    def up(self) -> None:
        self.wait_for_handover()
        with self.lock():
            self.restore_if_due()
            self.compose("up", "--detach", "--remove-orphans", "--wait", f"--wait-timeout={HEALTH_SECONDS}")
            (self.state / "standby").unlink(missing_ok=True)

    def restore(self, archive: str) -> None:
        """Replaces the project's data with any archive, and starts the project again."""
        if not self.settings["is_active"]:
            raise Failure(f"this node is the standby of {self.name}; restore on {self.settings['peer']}")
        with self.lock():
            self.replace_data(Path(archive).resolve(), timestamp())
            # A backup that came from the other node must not replace this data at the next start.
            (self.state / "restored").write_text("".join(newest.name for newest in self.archives()[-1:]))
        self.up()

    def down(self) -> None:
        with self.lock():
            self.compose("down", "--remove-orphans")

    def mark_standby(self) -> None:
        # systemd runs `down` only for a unit that has started.
        self.down()
        with self.lock():
            (self.state / "standby").touch()

    def is_healthy(self) -> None:
        containers = [json.loads(line) for line in self.compose("ps", "--all", "--format=json").splitlines()]
        if not any(container["State"] == "running" for container in containers):
            raise Failure("no container is running")
        for container in containers:
            has_finished = container["State"] == "exited" and container["ExitCode"] == 0
            if container["Health"] == "unhealthy" or not (container["State"] == "running" or has_finished):
                raise Failure(f"{container['Name']}: {container['Status']}")

    def back_up(self) -> None:
        """Stops the containers while it packs their data, so that the archive is consistent."""
        if not self.settings["is_active"]:
            return
        with self.lock():
            if not self.describe()["is_running"]:
                raise Failure(f"{self.name} is not running, so its data may be out of date")
            try:
                self.compose("stop")
                self.pack(self.state / "partial")
            finally:
                self.compose("start")
            name = f"{timestamp()}_{self.settings['node']}.tar.gz"
            self.keep(self.state / "partial", name)
        if self.settings["peer"]:
            try:
                self.query_peer(self.state / name)
            except OSError as error:
                raise Failure(f"cannot send {name} to the standby {self.settings['peer']}: {error}") from None


def serve() -> None:
    """Handles the connection on standard input."""
    plain = socket.socket(fileno=0)
    plain.settimeout(60)
    # `hacluster status` connects without sending anything.
    if not plain.recv(1, socket.MSG_PEEK):
        return
    with tls_context(ssl.Purpose.CLIENT_AUTH).wrap_socket(plain, server_side=True) as tls, tls.makefile("rb") as stream:
        try:
            request, certificate = json.loads(stream.readline(1024)), tls.getpeercert() or {}
            project = Project(request["project"])
            is_node = (("commonName", COMMON_NAME),) in certificate.get("subject", ())
            if not is_node or tls.getpeername()[0] != project.settings["peer"]:
                raise Failure(f"the client is not the other node of {project.name}")
            if "archive" in request:
                project.receive(stream, request["archive"], request["size"])
            response = project.describe()
        except (Failure, OSError) as error:
            print(error)
            response = {"error": str(error)}
        tls.sendall(json.dumps(response).encode() + b"\n")


COMMANDS = ["pull", "up", "down", "mark-standby", "is-healthy", "back-up", "restore"]

if __name__ == "__main__":
    os.umask(0o077)
    try:
        if sys.argv[1:] == ["serve"]:
            serve()
        elif len(sys.argv) > 2 and sys.argv[1] in COMMANDS:
            getattr(Project(sys.argv[2]), sys.argv[1].replace("-", "_"))(*sys.argv[3:])
        else:
            sys.exit(f"usage: hacluster-compose {'|'.join(COMMANDS)} PROJECT")
    except (Failure, OSError) as failure:
        sys.exit(str(failure))
