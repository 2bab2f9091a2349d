"""Runs a Compose project, backs it up, and restores it on its standby.

The two nodes of a project talk over mutual TLS. A request is one line of JSON, which an archive may follow, and the
response is one line of JSON, which an archive follows on request. A node restores an archive only if that is its
newest one and came from the other node.

These files in the project's state directory record its history on this node:
  standby    the other node runs the project, and this node has made its last archive
  takeover   the operator has accepted that the other node cannot hand over its latest changes
  started    the project has run here; the file lists the paths that held data
  fetched    the newest archive comes from the other node, even if this node made it, and must be restored
  restoring  a restore has begun to delete data; the file names its archive
  restored   the name of the other node's archive that was restored last
"""

import contextlib
import fcntl
import hashlib
import json
import os
import re
import socket
import ssl
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import BinaryIO

from hacluster_node.common import Failure, Json, execute, exit_on, file_lock, read_object, run, write_durably
from hacluster_node.network import mutual_tls

CONFIG = Path("/etc/hacluster/compose")
STATE = Path("/var/lib/hacluster-compose")
PORT = 8407
COMMON_NAME = "hacluster compose"
# The time that the other node has to stop the project during a planned move.
HANDOVER_SECONDS = 60
HEALTH_SECONDS = 240
ARCHIVE_NAME = r"\d{8}T\d{6}Z_[a-z0-9-]+\.tar\.gz"
# Mounts of these paths hold no data of a project.
SYSTEM_PATHS = ["/dev", "/proc", "/run", "/sys", "/tmp", "/var/run", "/lib/modules"]
SYSTEM_PATHS += ["/var/lib/docker/containers", "/var/lib/docker/volumes"]
SYSTEM_PATHS += ["/etc/localtime", "/etc/timezone", "/etc/hosts", "/etc/resolv.conf", "/etc/machine-id"]


def timestamp() -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())


def is_below(path: str, directories: Iterable[str | Path]) -> bool:
    return any(Path(path).is_relative_to(directory) for directory in directories)


def has_contents(path: Path) -> bool:
    return any(entry.name != "lost+found" for entry in path.iterdir()) if path.is_dir() else path.is_file()


def inspect(kind: str, *names: str) -> list[Json]:
    """Returns Docker's description of those objects that exist."""
    return list(json.loads(execute("docker", kind, "inspect", "--", *names).stdout or "[]"))


def is_local(volume: Json) -> bool:
    """A volume with options, such as an NFS export, keeps its data elsewhere."""
    return volume["Driver"] == "local" and not volume["Options"]


def tls_context(*, is_server: bool) -> ssl.SSLContext:
    context = mutual_tls("/etc/hacluster/pki/ca.crt", CONFIG / "node.crt", CONFIG / "node.key", is_server=is_server)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    return context


def file_hash(path: Path) -> str | None:
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else None


class ShippedFiles:
    """The files that `apply` has sent with the Compose file. A project whose file is a template has none.

    A file for a writable mount is staged, and copied into the mount whenever the staged version changes. A record of
    the copied versions, which the archives include, shows whether a container has changed a file since.
    """

    def __init__(self, directory: Path) -> None:
        self.directory, self.record = directory, directory / ".hacluster/installed.json"
        path = directory / ".hacluster/manifest.json"
        self.manifest = read_object(path) if path.exists() else {}

    def source(self, name: str) -> Path:
        return self.directory / (".hacluster/staged" if self.manifest["is_staged"][name] else "") / name

    def installed(self) -> Json:
        return read_object(self.record) if self.record.exists() else {}

    def would_lose_changes(self, name: str, new: Path, installed: Json) -> bool:
        wanted, recorded = file_hash(new), installed.get(name)
        return wanted != recorded and file_hash(self.directory / name) not in (None, recorded, wanted)

    def install(self) -> None:
        writable, installed = self.manifest.get("writable", []), self.installed()
        missing = [mount for mount in writable if not (self.directory / mount).exists()]
        for name in self.manifest.get("directories", []):
            if not (self.directory / name).exists():
                os.close(self.open_directory(Path(name)))
        current = {}
        for name in (name for name, is_staged in self.manifest.get("is_staged", {}).items() if is_staged):
            source = self.source(name)
            if not source.exists() or self.would_lose_changes(name, source, installed):
                print(f"keeping the node's version of {self.directory / name}")
                current[name] = installed.get(name)
                continue
            current[name], target = file_hash(source), self.directory / name
            lacks_execute_bit = os.access(source, os.X_OK) and target.is_file() and not os.access(target, os.X_OK)
            is_due = current[name] != installed.get(name) or is_below(name, missing)
            if is_due or (lacks_execute_bit and file_hash(target) == current[name]):
                self.copy(source, Path(name))
        if current != installed:
            write_durably(self.record, json.dumps(current))

    def open_directory(self, name: Path) -> int:
        """Creates and opens a directory. It follows no symlink that a container could have created."""
        descriptor, parent = os.open(self.directory, os.O_RDONLY), Path()
        for part in name.parts:
            flags = os.O_DIRECTORY | (os.O_NOFOLLOW if is_below(str(parent), self.manifest["writable"]) else 0)
            is_new = False
            with contextlib.suppress(FileExistsError):
                os.mkdir(part, dir_fd=descriptor)
                is_new = True
            try:
                child = os.open(part, flags, dir_fd=descriptor)
            except OSError as error:
                raise Failure(f"cannot write to {self.directory / parent / part}: {error.strerror}") from None
            finally:
                os.close(descriptor)
            if is_new:
                os.fchmod(child, 0o755)
            descriptor, parent = child, parent / part
        return descriptor

    def copy(self, source: Path, name: Path) -> None:
        parent, temporary = self.open_directory(name.parent), ".hacluster-partial"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary, dir_fd=parent)
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=parent), "wb") as file:
            file.write(source.read_bytes())
            file.flush()
            with contextlib.suppress(FileNotFoundError):
                previous = os.lstat(name.name, dir_fd=parent)
                os.fchown(file.fileno(), previous.st_uid, previous.st_gid)
            os.fchmod(file.fileno(), source.stat().st_mode & 0o777)
            os.fsync(file)
        with contextlib.suppress(OSError):
            os.rmdir(name.name, dir_fd=parent)  # Docker creates a directory in place of a missing file.
        os.replace(temporary, name.name, src_dir_fd=parent, dst_dir_fd=parent)
        os.fsync(parent)
        os.close(parent)

    def version(self, paths: list[str]) -> str:
        """Returns a value that changes whenever `apply` replaces a file below `paths`, or "" if there is none."""
        names = [name for name in self.manifest.get("is_staged", {}) if is_below(str(self.directory / name), paths)]
        # A container keeps the inode of a mounted file, so even a file with its earlier content counts as new.
        statuses = [(name, self.source(name).stat()) for name in sorted(names) if self.source(name).exists()]
        text = json.dumps([(name, status.st_ino, status.st_mtime_ns) for name, status in statuses])
        return hashlib.sha256(text.encode()).hexdigest() if names else ""

    def mounted_version(self, config: Json, service: Json) -> str:
        paths = [mount["source"] for mount in service.get("volumes", []) if mount["type"] == "bind"]
        objects = [config[key][used["source"]] for key in ("configs", "secrets") for used in service.get(key, [])]
        return self.version(paths + [one["file"] for one in objects if "file" in one])


class Project:
    """One project on this node. Each name in COMMANDS is a method."""

    def __init__(self, name: str) -> None:
        if not re.fullmatch("[a-z0-9-]+", name):
            raise Failure(f"{name!r} is not a project name")
        self.name, self.directory, self.state = name, CONFIG / name, STATE / name
        self.label = f"--filter=label=com.docker.compose.project={name}"

    @property
    def settings(self) -> Json:
        return read_object(self.directory / "project.json")

    @property
    def files(self) -> ShippedFiles:
        return ShippedFiles(self.directory)

    def compose(self, *arguments: str, file: str | None = None) -> str:
        options = [f"--project-name={self.name}", f"--project-directory={self.directory}"]
        manifest = self.files.manifest
        files = [file or self.directory / "compose.yaml", *manifest.get("overrides", [])]
        files += [] if file else self.state.glob("volumes.json")
        options += [f"--file={name}" for name in files]
        # Paths with ~ or $PWD must resolve as they do in the units, even if an operator runs the command.
        environment = {name: value for name, value in os.environ.items() if name not in ("HOME", "PWD")}
        environment |= {"PWD": str(self.directory)} if manifest else {}
        return run("docker", "compose", *options, *arguments, env=environment, cwd=self.directory if manifest else "/")

    def lock(self) -> contextlib.AbstractContextManager[None]:
        return file_lock(self.state / "lock")

    def is_locked(self) -> bool:
        try:
            with open(self.state / "lock") as file:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def has(self, marker: str) -> bool:
        return (self.state / marker).exists()

    # The project's data.

    def config(self) -> Json:
        """Returns the resolved Compose file."""
        config: Json = json.loads(self.compose("config", "--format=json", file=str(self.directory / "compose.yaml")))
        return config

    @staticmethod
    def writable_mounts(config: Json, kind: str) -> set[str]:
        mounts = (mount for service in config["services"].values() for mount in service.get("volumes", []))
        return {one["source"] for one in mounts if one["type"] == kind and "source" in one and not one.get("read_only")}

    def mounted_volumes(self, config: Json) -> list[str]:
        return [config["volumes"][key]["name"] for key in sorted(self.writable_mounts(config, "volume"))]

    def own_volumes(self) -> list[str]:
        return run("docker", "volume", "ls", "--quiet", self.label).split()

    def directories(self, config: Json) -> list[str]:
        """Returns `directories` and the relative mounts, except for those that include hacluster's own files."""
        managed = [str(self.directory / name) for name in ("compose.yaml", ".env", "project.json")]
        mounts = (path for path in sorted(self.writable_mounts(config, "bind")) if is_below(path, [CONFIG]))
        relative = [path for path in mounts if not any(is_below(file, [path]) for file in managed)]
        return [os.path.realpath(path) for path in [*self.settings["directories"], *relative]]

    def data_paths(self) -> list[str]:
        """Returns the local volumes and the directories, relative to the root directory."""
        config = self.config()
        volumes = inspect("volume", *{*self.own_volumes(), *self.mounted_volumes(config)})
        paths = {volume["Mountpoint"] for volume in volumes if is_local(volume)} | set(self.directories(config))
        paths |= {str(self.files.record)} if self.files.manifest else set()
        return sorted(path.strip("/") for path in paths if not is_below(path, paths - {path}))

    def omitted(self) -> None:
        """Prints the writable mounts that no backup includes."""
        config = self.config()
        covered = [*self.directories(config), *map(os.path.realpath, SYSTEM_PATHS)]
        mounts = self.writable_mounts(config, "bind")
        for path in sorted(mounts):
            if Path(path) == self.directory or not (
                is_below(os.path.realpath(path), covered) or Path(path).is_socket() or path == "/var/lib/docker"
            ):
                print(path)
        for volume in inspect("volume", *self.mounted_volumes(config)):
            if not is_local(volume) and (volume["Options"] or {}).get("type") != "tmpfs":
                print(f"volume {volume['Name']}")

    def write_override(self) -> None:
        """Writes hacluster's additions to the Compose file. A changed label makes Compose recreate the container."""
        config, files = self.config(), self.files
        override = self.name_anonymous_volumes(config)
        for name, service in config["services"].items():
            if files.manifest and (version := files.mounted_version(config, service)):
                override["services"].setdefault(name, {})["labels"] = {"hacluster.files": version}
        if override["services"]:
            write_durably(self.state / "volumes.json", json.dumps(override))
        else:
            (self.state / "volumes.json").unlink(missing_ok=True)

    def install_files(self) -> None:
        """Copies the staged files into their mounts, and builds the images whose sources have changed."""
        files, stamp = self.files, self.state / "built"
        files.install()
        services = self.config()["services"] if files.manifest.get("built") else {}
        builds = {name: one for name, one in services.items() if name in files.manifest["built"] and "build" in one}
        if not builds:
            return
        sources = [(one["build"]["context"], one["build"].get("dockerfile", "")) for one in builds.values()]
        paths = [os.path.normpath(os.path.join(context, name)) for context, file in sources for name in ("", file)]
        inputs = [files.version(paths), {name: [one["build"], one.get("image")] for name, one in builds.items()}]
        version = hashlib.sha256(json.dumps(inputs).encode()).hexdigest()
        if not stamp.exists() or stamp.read_text() != version:
            stamp.unlink(missing_ok=True)
            self.compose("build", *builds, file=str(self.directory / "compose.yaml"))
            write_durably(stamp, version)

    def name_anonymous_volumes(self, config: Json) -> Json:
        """Replaces each anonymous volume with a named one, because `down` would abandon the anonymous volume."""
        override: Json = {"services": {}, "volumes": {}}
        for name, service in config["services"].items():
            if service.get("volumes_from") or service.get("deploy", {}).get("replicas", service.get("scale", 1)) > 1:
                continue
            images = inspect("image", service.get("image", f"{self.name}-{name}"))
            declared = {os.path.normpath(path) for image in images for path in image["Config"].get("Volumes") or {}}
            declared -= {entry.partition(":")[0] for entry in service.get("tmpfs", [])}
            for mount in service.get("volumes", []):
                is_anonymous = mount["type"] == "volume" and not mount.get("source")
                (declared.add if is_anonymous else declared.discard)(os.path.normpath(mount["target"]))
            for target in sorted(path for path in declared if not is_below(path, ["/run", "/tmp", "/var/run"])):
                key = re.sub("[^A-Za-z0-9_.-]", "-", f"anonymous-{name}{target}")
                override["volumes"][key] = {}
                mount = {"type": "volume", "source": key, "target": target.replace("$", "$$")}
                override["services"].setdefault(name, {"volumes": []})["volumes"].append(mount)
                self.move_anonymous_data(name, target, key)
        return override

    def move_anonymous_data(self, service: str, target: str, key: str) -> None:
        """Moves the data of an existing container's anonymous volume to the named volume."""
        of_service = [self.label, f"--filter=label=com.docker.compose.service={service}"]
        of_service.append("--filter=label=com.docker.compose.oneoff=False")
        for container in inspect("container", *run("docker", "ps", "--all", "--quiet", *of_service).split()):
            for mount in container["Mounts"]:
                if mount["Destination"] != target or not re.fullmatch("[0-9a-f]{64}", mount.get("Name", "")):
                    continue
                run("docker", "stop", container["Id"])
                labels = [f"--label=com.docker.compose.{label}" for label in (f"project={self.name}", f"volume={key}")]
                (volume,) = inspect("volume", run("docker", "volume", "create", *labels, f"{self.name}_{key}").strip())
                if not has_contents(Path(volume["Mountpoint"])):
                    Path(mount["Source"]).replace(volume["Mountpoint"])
                    Path(mount["Source"]).mkdir()

    def remove_containers(self) -> None:
        self.write_override()
        self.compose("down", "--remove-orphans")

    def is_superseded(self) -> bool:
        """Returns whether the project has run elsewhere since it last ran here."""
        placed, started = self.directory / "placed", self.state / "started"
        has_returned = placed.exists() and started.exists() and placed.stat().st_mtime > started.stat().st_mtime
        return self.has("standby") or self.has("fetched") or has_returned

    def record_start(self) -> None:
        paths = [path for path in self.data_paths() if has_contents(Path("/", path))]
        write_durably(self.state / "started", json.dumps(paths))

    def has_run_here(self) -> bool:
        has_own_archive = any(self.is_own(archive) for archive in self.archives())
        containers = run("docker", "ps", "--all", "--quiet", self.label)
        return self.has("started") or has_own_archive or bool(containers or self.own_volumes())

    def refuse_lost_data(self) -> None:
        """Fails if a volume or directory has disappeared since the last start, or if all are empty."""
        if not self.has("started") or not (archives := self.archives()):
            return
        config, root = self.config(), json.loads(run("docker", "info", "--format=json"))["DockerRootDir"]
        wanted = [f"{root}/volumes/{name}/_data" for name in self.mounted_volumes(config)] + self.directories(config)
        recorded = [Path("/", path) for path in json.loads((self.state / "started").read_text())]
        paths = [path for path in recorded if str(path) in wanted]
        lost = [path for path in paths if not path.exists()] or ([] if any(map(has_contents, paths)) else paths)
        if lost:
            raise Failure(
                f"{self.name} has lost its data in {lost[0]}. Restore it with `{self.hint('restore')} {archives[-1]}`, "
                f"or continue without it with `{self.hint('accept')}`"
            )

    def hint(self, command: str) -> str:
        return f"hacluster exec --on {self.settings['node']} hacluster-compose {command} {self.name}"

    # Archives.

    def archives(self) -> list[Path]:
        """Returns the backups, oldest first. Each is named TIME_NODE.tar.gz."""
        return sorted(self.state.glob("*_*.tar.gz"))

    def is_own(self, archive: Path) -> bool:
        return archive.name.endswith(f"_{self.settings['node']}.tar.gz")

    def pack(self, archive: Path) -> None:
        # With --rsyncable, a repository stores the unchanged parts of successive archives only once.
        options = ["--use-compress-program=gzip --rsyncable", "--numeric-owner", "--xattrs"]
        paths = [path for path in self.data_paths() if Path("/", path).exists()]
        run("tar", "-cf", archive, *options, "-C", "/", "-T", "/dev/null", "--", *paths)

    def keep(self, partial: Path, name: str) -> None:
        run("sync", partial)
        partial.replace(self.state / name)
        run("sync", self.state)
        for old in self.archives()[: -self.settings["retention"]]:
            old.unlink()

    def keep_own_archive(self) -> Path:
        name = f"{timestamp()}_{self.settings['node']}.tar.gz"
        self.keep(self.state / "partial", name)
        return self.state / name

    def store_stream(self, stream: BinaryIO, name: str, size: int) -> None:
        if not re.fullmatch(ARCHIVE_NAME, name):
            raise Failure(f"{name!r} is not the name of an archive")
        with open(self.state / "partial", "wb") as file:
            while size > 0:
                if not (chunk := stream.read(min(size, 1 << 20))):
                    raise Failure("the archive is incomplete")
                size -= file.write(chunk)
        self.keep(self.state / "partial", name)

    # The other node.

    def describe(self) -> Json:
        newest = self.archives()[-1:]
        return {
            "is_running": bool(run("docker", "ps", "--quiet", self.label)),
            "is_active": self.settings["is_active"],
            "changed_at": (self.directory / "project.json").stat().st_mtime,
            "has_latest_data": not self.is_superseded() and self.has_run_here(),
            "is_busy": self.is_locked(),
            "newest": {"archive": newest[0].name, "size": newest[0].stat().st_size} if newest else None,
        }

    def query_peer(self, archive: Path | None = None, fetch: bool = False) -> Json:
        """Returns the state of the other node. It first sends `archive`, or afterwards fetches the newest archive."""
        peer, context = self.settings["peer"], tls_context(is_server=False)
        upload = {"archive": archive.name, "size": archive.stat().st_size} if archive else {}
        plain = socket.create_connection((peer, PORT), 5)
        # A busy node must not be mistaken for one that is down.
        plain.settimeout(300 if archive else 60)
        with context.wrap_socket(plain, server_hostname=peer) as tls, tls.makefile("rb") as stream:
            tls.sendall(json.dumps({"project": self.name, "fetch": fetch, **upload}).encode() + b"\n")
            if archive:
                with archive.open("rb") as file:
                    tls.sendfile(file)
            response: Json = json.loads(stream.readline() or '{"error": "no response"}')
            if "error" in response:
                raise ConnectionError(response["error"])
            if fetch:
                self.store_stream(stream, response["newest"]["archive"], response["newest"]["size"])
        return response

    def peer_state(self) -> Json | None:
        try:
            return self.query_peer() if self.settings["peer"] else None
        except OSError:
            return None

    def receive(self, stream: BinaryIO, name: str, size: int) -> None:
        if self.settings["is_active"]:
            raise Failure(f"this node is not the standby of {self.name}")
        with self.lock():
            self.store_stream(stream, name, size)

    def wait_for_handover(self, is_taking_over: bool) -> Json | None:
        """Waits until the other node has given up the project, and returns its state if it responds."""
        deadline, has_responded = time.monotonic() + HANDOVER_SECONDS, False
        while True:
            peer = self.peer_state()
            if peer:
                has_responded = True
                is_newer = peer["is_active"] and peer["changed_at"] > self.describe()["changed_at"]
                if not (peer["is_running"] or is_newer or (is_taking_over and peer.get("has_latest_data"))):
                    return peer
                if peer.get("is_busy") and not peer["is_active"]:
                    deadline = time.monotonic() + HANDOVER_SECONDS  # It is making its last archive.
            elif not (has_responded and is_taking_over):
                return None
            # After a power failure, Docker restarts the containers on its own, even if they were stopped.
            self.remove_containers()
            if time.monotonic() > deadline:
                raise Failure(f"{self.name} is active on {self.settings['peer']}; run `hacluster apply`")
            time.sleep(2)

    def fetch_newest(self, peer: Json | None) -> None:
        """Gets the other node's newest archive, and fails if the project would start empty although it may have one."""
        newest, archives = peer and peer.get("newest"), self.archives()
        if newest and (not archives or newest["archive"] > archives[-1].name):
            write_durably(self.state / "fetched", "")
            self.query_peer(fetch=True)
        elif not archives and self.settings["peer"] and not peer and not self.own_volumes():
            raise Failure(
                f"this node has no data of {self.name}, and {self.settings['peer']} may have a backup but does not "
                f"respond. Start that node, or continue without its data with `{self.hint('accept')}`"
            )

    # Restores.

    def restore_if_due(self) -> None:
        restored = self.state / "restored"
        if self.has("restoring"):
            archive, time_label = json.loads((self.state / "restoring").read_text())
            if not Path(archive).exists():
                self.remove_containers()
                raise Failure(f"the restore of {self.name} was interrupted. Repeat `{self.hint('restore')} {archive}`")
            self.replace_data(Path(archive), time_label)
        for newest in self.archives()[-1:]:
            was_restored = restored.exists() and restored.read_text() == newest.name
            if self.has("fetched") or not (self.is_own(newest) or was_restored):
                self.replace_data(newest, newest.name.partition("_")[0])

    def replace_data(self, archive: Path, time_label: str) -> None:
        members = {name.rstrip("/") for name in run("tar", "--quoting-style=literal", "-tzf", archive).splitlines()}
        for volume in self.config().get("volumes", {}).values():
            if volume.get("external") and any(name.endswith(f"/volumes/{volume['name']}/_data") for name in members):
                run("docker", "volume", "create", volume["name"])
        self.install_files()
        self.write_override()
        self.compose("create", "--no-recreate")
        # An earlier archive may have only a part of a directory, such as an earlier entry of `directories`.
        tops = [name for name in sorted(members) if os.path.dirname(name) not in members]
        paths = [path for path in self.data_paths() if path in members]
        paths += [name for name in tops if name not in paths and is_below(name, self.data_paths())]
        if members and not paths:
            raise Failure(f"{archive} contains no volume or directory of {self.name}")
        # Docker would restart a stopped container after a power failure, with partly restored data.
        self.remove_containers()
        if self.has("restoring"):
            time_label = json.loads((self.state / "restoring").read_text())[1]
        # An interrupted restore must not overwrite the copy of the previous data.
        previous = self.state / f"before-{time_label}.tgz"
        if not previous.exists():
            self.pack(self.state / "partial")
            run("sync", self.state / "partial")
            (self.state / "partial").replace(previous)
        write_durably(self.state / "restoring", json.dumps([str(archive), time_label]))
        self.files.record.unlink(missing_ok=True)
        for path in paths:
            if Path("/", path).is_dir():
                run("find", Path("/", path), "-xdev", "-mindepth", "1", "-delete")
            if Path("/", path).is_dir() and not Path("/", path).is_mount():
                Path("/", path).rmdir()  # Docker creates a directory in place of a missing file.
            run("tar", "-xzf", archive, "--numeric-owner", "--xattrs", "--xattrs-include=*", "-C", "/", "--", path)
        run("sync")
        # A backup that came from the other node must not replace this data at the next start.
        write_durably(self.state / "restored", "".join(newest.name for newest in self.archives()[-1:]))
        self.mark_active()
        (self.state / "restoring").unlink()
        run("sync", self.state)
        print(f"restored {archive}; the previous data is in {previous}")

    def mark_active(self) -> None:
        self.record_start()
        for marker in ("standby", "takeover", "fetched"):
            (self.state / marker).unlink(missing_ok=True)

    # The commands.

    def pull(self, file: str) -> None:
        self.compose("config", "--quiet", file=file)
        self.compose("pull", "--quiet", "--policy=missing", file=file)

    def check_file(self, name: str, new: str) -> None:
        """Fails if a new version of a file in a writable mount would replace a container's changes."""
        is_current = self.settings["is_active"] and not self.is_superseded()
        if is_current and self.files.would_lose_changes(name, Path(new), self.files.installed()):
            raise Failure(
                f"{self.directory / name} was changed on this node, and differs from your file. To keep the node's "
                "version, delete your file or copy that version over it. To replace it, delete it on the node"
            )

    def up(self) -> None:
        is_taking_over = self.is_superseded() or not self.has_run_here()
        peer = self.wait_for_handover(is_taking_over)
        with self.lock():
            if is_taking_over and not self.has("restoring"):
                self.fetch_newest(peer)
            self.restore_if_due()
            self.refuse_lost_data()
            self.install_files()
            self.write_override()
            self.mark_active()
            self.compose("up", "--detach", "--remove-orphans", "--wait", f"--wait-timeout={HEALTH_SECONDS}")
            self.record_start()
            execute("docker", "image", "prune", "--force", self.label)

    def load(self, archive: str) -> None:
        """Replaces the project's data with any archive."""
        if not self.settings["is_active"]:
            raise Failure(f"this node is the standby of {self.name}; restore on {self.settings['peer']}")
        with self.lock():
            self.replace_data(Path(archive).resolve(), timestamp())

    def restore(self, archive: str) -> None:
        self.load(archive)
        self.up()

    def accept(self) -> None:
        """Lets the project start with whatever data this node has."""
        with self.lock():
            self.mark_active()
        print(f"start {self.name} with `hacluster apply`")

    def down(self) -> None:
        with self.lock():
            if not self.has("started") and run("docker", "ps", "--all", "--quiet", self.label):
                self.record_start()
            self.remove_containers()

    def mark_standby(self) -> None:
        """Stops the project and makes a last archive, which the other node fetches, unless that node has taken over."""
        # systemd runs `down` only for a unit that has started.
        self.down()
        peer = self.peer_state()
        with self.lock():
            is_current = not self.is_superseded() and not self.has("restoring") and self.has_run_here()
            if is_current and not (peer and peer.get("has_latest_data")):
                self.refuse_lost_data()
                self.pack(self.state / "partial")
                self.keep_own_archive()
            write_durably(self.state / "standby", "")

    def can_hand_over(self) -> None:
        peer = self.peer_state() or {}
        has_last_archive = not peer.get("is_active", True) and peer.get("newest")
        if not (peer.get("is_running") or peer.get("has_latest_data") or has_last_archive):
            raise Failure(f"the other node of {self.name} is unreachable or has no data")

    def has_copy(self) -> None:
        has_received = any(not self.is_own(newest) for newest in self.archives()[-1:])
        peer = {} if has_received else self.peer_state() or {}
        if not (has_received or peer.get("newest") or peer.get("has_latest_data")):
            raise Failure(f"no other node has a copy of {self.name}")

    def containers(self) -> list[Json]:
        return [json.loads(line) for line in self.compose("ps", "--all", "--format=json").splitlines()]

    def stopped_services(self) -> None:
        """Prints the services that should run and do not. A backup or restore stops them on purpose."""
        if self.is_locked() or not (self.directory / "compose.yaml").exists():
            return
        try:
            containers, services = self.containers(), self.config()["services"]
        except Failure:
            print("Compose cannot list the containers")
            return
        for name, service in services.items() if not self.is_locked() else []:
            own = [one for one in containers if one["Service"] == name and "oneoff=True" not in one["Labels"]]
            may_finish = service.get("restart") not in ("always", "unless-stopped")
            if not own and not may_finish and service.get("deploy", {}).get("replicas", service.get("scale", 1)):
                print(f"the service {name} has no container")
            for one in own:
                if one["State"] in ("created", "dead", "exited") and (one["ExitCode"] or not may_finish):
                    print(f"the service {name} has stopped with status {one['ExitCode']}")

    def is_healthy(self) -> None:
        containers = self.containers()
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
            if self.has("restoring") or not self.describe()["is_running"]:
                raise Failure(f"{self.name} is not running, so its data may be out of date")
            self.refuse_lost_data()
            try:
                self.compose("stop")
                self.write_override()
                self.pack(self.state / "partial")
            finally:
                self.compose("up", "--detach")
            archive = self.keep_own_archive()
            self.record_start()
        if self.settings["peer"]:
            try:
                self.query_peer(archive)
            except OSError as error:
                raise Failure(f"cannot send {archive.name} to the standby {self.settings['peer']}: {error}") from None

    def dump(self, target: str) -> None:
        """Makes a backup, and copies its archive to `target`. An unreachable standby fails only the backup's unit."""
        unit, earlier = f"compose-{self.name}.backup.service", self.archives()
        with contextlib.suppress(Failure):
            run("systemctl", "start", unit)
        new = [archive for archive in self.archives() if archive not in earlier]
        if not new:
            run("journalctl", "--sync")
            raise Failure(run("journalctl", "-qocat", "-n3", f"_SYSTEMD_UNIT={unit}") or f"{unit} made no archive")
        try:
            os.link(new[-1], target)
        except OSError:
            run("cp", new[-1], target)


def serve() -> None:
    """Handles the connection on standard input."""
    plain = socket.socket(fileno=0)
    plain.settimeout(60)
    # `hacluster status` connects without sending anything.
    if not plain.recv(1, socket.MSG_PEEK):
        return
    with tls_context(is_server=True).wrap_socket(plain, server_side=True) as tls, tls.makefile("rb") as stream:
        requested = None
        try:
            request, certificate = json.loads(stream.readline(1024)), tls.getpeercert() or {}
            project = Project(request["project"])
            is_node = (("commonName", COMMON_NAME),) in certificate.get("subject", ())
            if not is_node or tls.getpeername()[0] != project.settings["peer"]:
                raise Failure(f"the client is not the other node of {project.name}")
            if "archive" in request:
                project.receive(stream, request["archive"], request["size"])
            response = project.describe()
            if request.get("fetch") and response["newest"]:
                requested = project.state / response["newest"]["archive"]
        except (Failure, OSError) as error:
            print(error)
            response = {"error": str(error)}
        tls.sendall(json.dumps(response).encode() + b"\n")
        if requested:
            with requested.open("rb") as file:
                tls.sendfile(file)


COMMANDS = ["pull", "up", "down", "mark-standby", "is-healthy", "back-up", "restore", "accept"]
COMMANDS += ["can-hand-over", "has-copy", "omitted", "dump", "load", "check-file", "stopped-services"]

if __name__ == "__main__":
    os.umask(0o077)
    with exit_on(Failure, OSError):
        if sys.argv[1:] == ["serve"]:
            serve()
        elif len(sys.argv) > 2 and sys.argv[1] in COMMANDS:
            getattr(Project(sys.argv[2]), sys.argv[1].replace("-", "_"))(*sys.argv[3:])
        else:
            sys.exit(f"usage: hacluster-compose {'|'.join(COMMANDS)} PROJECT")
