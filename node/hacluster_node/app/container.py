"""Runs a container from the settings of a release, prepares its volumes and checks its health."""

import csv
import io
import os
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

from hacluster_node.common import Failure, Json, capture
from hacluster_node.docker import query_docker
from hacluster_node.network import curl

CONFIG = Path("/etc/hacluster/apps")
# A client that waits for a reply learns only from a probe that its server has died, or that the VIP has moved.
KEEPALIVES = ("time=10", "intvl=5", "probes=6")
CA_FILES = {"/etc/hacluster/ca.crt": str(CONFIG / "ca.crt")}
CA_BUNDLE = {"/etc/hacluster/ca-bundle.crt": "/etc/hacluster/app-trust/ca-bundle.crt"}
MAX_REDIRECTS = 10
# An image's VOLUME below these directories holds no lasting data.
SCRATCH_DIRECTORIES = ["/run", "/tmp", "/var/cache", "/var/log", "/var/run", "/var/tmp"]
MULTIPLIERS = {"n": 1e-9, "u": 1e-6, "m": 1e-3, "": 1.0, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18}
MULTIPLIERS |= {f"{prefix}i": 1024.0**power for power, prefix in enumerate("KMGTPE", 1)}

Settings = Json


def parse_quantity(text: str) -> float:
    """Converts a Kubernetes quantity, such as 500m or 1Gi, to a number."""
    match = re.fullmatch(r"(.*?)([A-Za-z]*)", text.strip())
    assert match
    return float(match[1]) * MULTIPLIERS[match[2]]


def mount_option(target: str, source: str, is_read_only: bool) -> str:
    """Returns the value of --mount for a directory of the node or for an NFS export."""
    if source.startswith("/"):
        fields = ["type=bind", f"source={source}"]
        read_only = "readonly"
    else:
        server, export = source.split(":", 1)
        options = ["type=nfs", f"device=:{export}", f"o=addr={server},nfsvers=4" + ",ro" * is_read_only]
        fields = ["type=volume", *(f"volume-opt={option}" for option in options)]
        # Docker refuses `readonly` for an anonymous volume, and must not copy the image's files to a read-only mount.
        read_only = "volume-nocopy"
    line = io.StringIO()
    csv.writer(line, lineterminator="").writerow([*fields, f"target={target}", *[read_only] * is_read_only])
    return f"--mount={line.getvalue()}"


def process_options(settings: Settings) -> list[str]:
    """Returns the options for the limits, the user and the privileges of the container's processes."""
    options = [f"--memory={parse_quantity(settings['memory']):.0f}"]
    options.append(f"--cpu-shares={max(2, round(parse_quantity(settings['cpu']) * 1024))}")
    if settings["cpu_limit"]:
        options.append(f"--cpus={parse_quantity(settings['cpu_limit']):.3f}")
    if settings.get("user"):
        options.append(f"--user={settings['user']}")
    if settings.get("init"):
        options.append("--init")
    if settings.get("isolated"):
        options += ["--security-opt=no-new-privileges", "--cap-drop=NET_RAW", "--cap-drop=MKNOD"]
    return options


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
    certificates = CA_FILES | (CA_BUNDLE if settings.get("has_ca_bundle") else {})
    read_only = [*certificates, *settings.get("read_only_volumes", [])]
    mounts = [mount_option(to, source, to in read_only) for to, source in (certificates | settings["volumes"]).items()]
    if entrypoint := settings.get("entrypoint"):
        options, command = [*options, f"--entrypoint={entrypoint[0]}"], [*entrypoint[1:], *command]
    # The client stays attached, so the output goes to the journal of the calling unit.
    common = ["--rm", "--pull=never", "--log-driver=none", f"--name={container}", f"--env-file=/dev/fd/{variables}"]
    common += [f"--sysctl=net.ipv4.tcp_keepalive_{name}" for name in KEEPALIVES]
    return ["docker", "run", *common, *process_options(settings), *mounts, *options, "--", settings["image"], *command]


def run_to_completion(container: str, settings: Settings, command: list[str], seconds: int) -> int:
    arguments = docker_run(container, settings, [], command)
    try:
        return subprocess.run(arguments, stdin=subprocess.DEVNULL, close_fds=False, timeout=seconds).returncode
    except subprocess.TimeoutExpired:
        capture("docker", "rm", "--force", container)
        raise Failure(f"{container} did not finish within {seconds} s and was stopped") from None


def request(settings: Settings, address: str, path: str) -> tuple[str | None, str]:
    """Requests a path as the edge would. Returns the error, if any, and the target of a redirect."""
    headers = ["-H", f"Host: {settings['host_name']}", "-H", "X-Forwarded-Proto: https"]
    url = f"http://{address}:{settings['node_port']}{path}"
    result = curl("--globoff", "-o", "/dev/null", "-w", "%{redirect_url}", *headers, url)
    return (f"GET {path}: {result.stdout.strip()}", "") if result.returncode else (None, result.stdout)


def health_error(settings: Settings, address: str) -> str | None:
    return request(settings, address, settings["health"])[0]


def release_error(settings: Settings, address: str) -> str | None:
    """Like `health_error`, but follows redirects within the application. They must end, and not in a server error."""
    error, target = request(settings, address, settings["health"])
    own_hosts = "|".join(map(re.escape, [address, settings["host_name"]]))
    for _ in range(MAX_REDIRECTS):
        own = re.fullmatch(rf"https?://(?:{own_hosts})(?::\d+)?(/[^#]*)?(?:#.*)?", target, re.IGNORECASE)
        if not own:
            return error
        error, target = request(settings, address, own[1] or "/")
        # A page behind a login may refuse the request.
        if error and re.search(r"error: 4\d\d", error):
            return None
    return f"GET {settings['health']} redirects endlessly to {target}; does the application trust X-Forwarded-Proto?"


def inspect(kind: str, name: str) -> Json:
    """Returns Docker's description of an image or container, which is empty if there is none."""
    return dict(query_docker(f"/{kind}s/{name}/json") or {})


def image_volumes(image: str) -> set[str]:
    return {os.path.normpath(path) for path in inspect("image", image).get("Config", {}).get("Volumes") or {}}


def unmapped_volumes(settings: Settings, declared: Iterable[str] | None = None) -> list[str]:
    """Returns the paths at which the image keeps data in a volume that is deleted together with the container."""
    known = {os.path.normpath(path) for path in [*settings["volumes"], *settings.get("ephemeral_volumes", [])]}
    paths = sorted((image_volumes(settings["image"]) if declared is None else set(declared)) - known)
    return [path for path in paths if not any(Path(path).is_relative_to(scratch) for scratch in SCRATCH_DIRECTORIES)]


def unmapped_volume_error(image: str, path: str, remedy: str) -> Failure:
    return Failure(
        f"{image} keeps data in its VOLUME {path}, which every release and restart would delete. "
        f'{remedy}, or set ephemeral_volumes = ["{path}"]'
    )


def refuse_unmapped_volumes(name: str, settings: Settings) -> None:
    for path in unmapped_volumes(settings):
        remedy = f'Add "{path}" = "/srv/{name}/{Path(path).name}" to `volumes` of {name}, which keeps the current data'
        raise unmapped_volume_error(settings["image"], path, remedy)


def user_ids(container: str, user: str) -> str:
    """Returns UID:GID for Docker's USER[:GROUP], whose names the container's own files define."""
    import tarfile

    def entry(file: str, name: str) -> list[str]:
        archive = subprocess.run(["docker", "cp", "--follow-link", f"{container}:{file}", "-"], capture_output=True)
        lines = []
        if archive.returncode == 0:
            with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as tar:
                content = tar.extractfile(tar.getmembers()[0])
                lines = content.read().decode(errors="replace").splitlines() if content else []
        for fields in (line.split(":") for line in lines if line.count(":") >= 3):
            if name in (fields[0], fields[2]):
                return fields
        if not name.isdigit():
            raise Failure(f"{file} of the image has no entry for {name}; check `user` in [[app]]")
        return [name, "", name, "0"]

    name, _, group = user.partition(":")
    account = entry("/etc/passwd", name)
    return f"{account[2]}:{entry('/etc/group', group)[2] if group else account[3]}"


def create_volume(settings: Settings, target: str, path: Path) -> None:
    """Creates a volume's directory with the image's files at `target`, for the user that the container runs as."""
    created = capture("docker", "create", "--pull=never", f"--volume={target}", "--", settings["image"], "true")
    if created.returncode:
        raise Failure(f"cannot create the volume {target}: {created.stdout.strip()}")
    container, unfinished = created.stdout.split()[-1], path.with_name(f".{path.name}.new")
    try:
        description = inspect("container", container)
        source = next(mount["Source"] for mount in description["Mounts"] if mount["Destination"] == target)
        path.parent.mkdir(parents=True, exist_ok=True)
        commands = [
            ["rm", "-rf", str(unfinished)],
            ["cp", "--archive", "--no-target-directory", source, str(unfinished)],
        ]
        user = settings.get("user") or description["Config"]["User"]
        if user and (settings.get("user") or os.stat(source).st_uid == 0):
            commands.append(["chown", "--recursive", "--no-dereference", user_ids(container, user), str(unfinished)])
        for command in commands:
            if (result := capture(*command)).returncode:
                raise Failure(f"cannot create {path}: {result.stdout.strip()}")
        unfinished.rename(path)
    finally:
        capture("docker", "rm", "--volumes", container)
