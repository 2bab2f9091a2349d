"""The restic repository of one data store.

restic keeps a snapshot even if it could not read every file. A snapshot therefore counts as a backup only after it has
received the tag `complete`.
"""

import contextlib
import json
import os
import re
import shlex
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from hacluster_node.common import Failure, Json, execute
from hacluster_node.network import curl_with_login, s3_options

CACHE = Path("/var/cache/hacluster-data")
COMPLETE = "complete"
# restic retries an unreachable server for a quarter of an hour.
QUERY_SECONDS = 40
LOCK_SECONDS = 3600
# restic's exit statuses. Before version 0.17, only its message tells the last two from other errors.
INCOMPLETE, MISSING, LOCKED = 3, 10, 11
OLD_MESSAGES = {
    MISSING: "unable to open config file: .*(does not exist|no such file)",
    LOCKED: "already locked|lock was created",
}
ALWAYS_KEPT = 3
# curl's statuses for an unknown name, a refused connection and a timeout.
UNREACHABLE = (6, 7, 28)


class IncompleteSnapshot(Failure):
    """restic could not read some files."""


class LockedRepository(Failure):
    """Another process holds a conflicting lock."""


class MissingRepository(Failure):
    """The server has responded, and has no repository."""


def error_of(status: int, stderr: str) -> Failure:
    message = "\n".join(stderr.strip().splitlines()[-6:]) or f"restic exited with {status}"
    if status == 1:
        status = next((new for new, pattern in OLD_MESSAGES.items() if re.search(pattern, stderr)), status)
    kinds = {INCOMPLETE: IncompleteSnapshot, MISSING: MissingRepository, LOCKED: LockedRepository}
    return kinds.get(status, Failure)(message)


@dataclass(frozen=True)
class Snapshot:
    id: str
    node: str
    time: int
    is_complete: bool
    file_name: str

    @classmethod
    def parse(cls, record: Json) -> "Snapshot":
        taken_at = datetime.fromisoformat(record["time"])
        is_complete = COMPLETE in (record.get("tags") or [])
        return cls(record["short_id"], record["hostname"], int(taken_at.timestamp()), is_complete, record["id"])


@contextlib.contextmanager
def in_memory_file(text: str) -> Iterator[int]:
    """Yields a descriptor with `text`, which keeps a secret out of arguments and environments."""
    with open(os.memfd_create("secret"), "w") as file:
        file.write(text)
        file.flush()
        yield file.fileno()


class Repository:
    def __init__(self, settings: Json) -> None:
        self.settings = settings
        self.has_responded = False

    def ssh_key(self) -> Path:
        """Returns the key of the PostgreSQL backups if this node has one, because that key is authorized already."""
        return next(key for key in map(Path, self.settings["ssh_keys"]) if key.exists())

    def url(self) -> str:
        url: str = self.settings["url"]
        encoded = "".join(f"%{byte:02X}" for byte in self.settings.get("password", "").encode())
        return url.replace("://", f"://restic:{encoded}@", 1) if encoded else url

    def options(self) -> list[str]:
        options = [f"--cache-dir={CACHE / 'restic'}", *self.settings["options"]]
        if "ssh" in self.settings:
            ssh = ["ssh", "-i", str(self.ssh_key()), *self.settings["ssh"], "-s", "sftp"]
            options += ["-o", f"sftp.command={shlex.join(ssh)}"]
        return options

    def run_once(self, arguments: list[str], timeout: int | None, stdout: int) -> str:
        texts = [self.url(), self.settings["cipher"], self.settings.get("credentials", "")]
        with contextlib.ExitStack() as stack:
            descriptors = [stack.enter_context(in_memory_file(text)) for text in texts]
            url, cipher, credentials = (f"/proc/self/fd/{descriptor}" for descriptor in descriptors)
            restic = ["restic", f"--repository-file={url}", f"--password-file={cipher}", *self.options()]
            env = {"PATH": os.defpath, "AWS_SHARED_CREDENTIALS_FILE": credentials, "TMPDIR": "/var/tmp"}
            try:
                result = execute(*restic, *arguments, env=env, stdout=stdout, pass_fds=descriptors, timeout=timeout)
            except subprocess.TimeoutExpired as expired:
                last_line = (expired.stderr or b"").decode(errors="replace").strip().rpartition("\n")[2]
                raise Failure(f"the repository did not respond within {timeout} s. {last_line}".strip()) from None
        if result.returncode:
            raise error_of(result.returncode, result.stderr)
        self.has_responded = True
        return result.stdout or ""

    def query(self, *arguments: str, seconds: int = QUERY_SECONDS) -> str:
        return self.run_once(["--no-lock", *arguments], seconds, subprocess.PIPE)

    def responds(self) -> bool:
        try:
            self.query("cat", "config")
        except Failure as failure:
            return isinstance(failure, MissingRepository)
        return True

    def run(self, *arguments: str, lock_seconds: int = LOCK_SECONDS, stdout: int = subprocess.PIPE) -> str:
        """Runs a long command, and waits while another node has locked the repository."""
        # Such a command has no time limit, so it would wait for a server that is down.
        if not self.has_responded:
            self.query("cat", "config")
        deadline = time.monotonic() + lock_seconds
        while True:
            try:
                return self.run_once(list(arguments), None, stdout)
            except LockedRepository:
                if time.monotonic() > deadline:
                    raise
            # This removes only the locks of processes that have ended.
            self.run_once(["unlock"], QUERY_SECONDS, subprocess.PIPE)
            time.sleep(5)

    def open_or_create(self) -> None:
        """Creates the repository unless it exists. restic refuses to overwrite one that it cannot decrypt."""
        try:
            self.query("cat", "config")
        except Failure as failure:
            try:
                self.run_once(["init"], QUERY_SECONDS, subprocess.PIPE)
            except Failure as second:
                message = str(failure if "already" in str(second) else second)
                if "ssh" in self.settings:
                    message += f"\nThe SFTP account must accept this key: {Path(f'{self.ssh_key()}.pub').read_text()}"
                raise Failure(f"cannot open the repository: {message.strip()}") from None

    def snapshots(self, seconds: int = QUERY_SECONDS) -> list[Snapshot]:
        """Returns all snapshots, oldest first."""
        records = json.loads(self.query("snapshots", "--json", seconds=seconds)) or []
        return [Snapshot.parse(one) for one in sorted(records, key=lambda one: datetime.fromisoformat(one["time"]))]

    def backups(self, seconds: int = QUERY_SECONDS) -> list[Snapshot]:
        return [snapshot for snapshot in self.snapshots(seconds) if snapshot.is_complete]

    def has_files(self, snapshot_id: str) -> bool | None:
        """Checks for the repository and a snapshot's file without restic, which spends half a second on its key.

        Returns None if the server does not respond. False proves nothing, because only HTTP is tried.
        """
        protocol, _, url = self.settings["url"].partition(":")
        options = [
            part
            for option in self.settings["options"]
            if option.startswith("--cacert=")
            for part in option.split("=", 1)
        ]
        if protocol == "s3":
            user, password = re.findall(r"(?m)^aws_\w+ = (.*)", self.settings["credentials"])
            options += s3_options(self.settings["options"][1].removeprefix("s3.region="))
        elif protocol == "rest":
            user, password = "restic", self.settings["password"]
        else:
            return False
        files = (f"{url.rstrip('/')}/{name}" for name in ("config", f"snapshots/{snapshot_id}"))
        result = curl_with_login(user, password, *options, "--head", "--fail", "--fail-early", *files)
        return None if result.returncode in UNREACHABLE else result.returncode == 0

    def take_snapshot(self, node: str, paths: list[Path], excluded: str, lock_seconds: int = LOCK_SECONDS) -> str:
        arguments = ["backup", "--json", "--quiet", f"--host={node}", f"--exclude={excluded}", "--", *map(str, paths)]
        summary = json.loads(self.run(*arguments, lock_seconds=lock_seconds).splitlines()[-1])
        return str(summary["snapshot_id"])

    def mark_complete(self, snapshot_id: str) -> None:
        self.run("tag", f"--add={COMPLETE}", snapshot_id)

    def expire(self, node: str, nodes: set[str], days: int) -> None:
        """Applies the retention to the backups of `nodes`, and deletes the incomplete snapshots of `node`."""
        incomplete = [one.id for one in self.snapshots() if one.node == node and not one.is_complete]
        if incomplete:
            self.run("forget", *incomplete)
        policy = [f"--keep-within={days}d", f"--keep-last={ALWAYS_KEPT}", "--group-by="]
        self.run("forget", "--prune", f"--tag={COMPLETE}", *policy, *(f"--host={name}" for name in nodes))

    def size_of(self, snapshot: Snapshot) -> int:
        return int(json.loads(self.run("stats", "--json", snapshot.id).splitlines()[-1])["total_size"])

    def extract(self, snapshot: Snapshot, path: Path, target: Path) -> Path:
        """Restores `path` below the directory `target`, and returns its location there."""
        pattern = re.sub(r"([*?\[\\])", r"\\\1", str(path))
        self.run("restore", "--verify", f"--target={target}", f"--include={pattern}", snapshot.id)
        extracted = target / path.relative_to("/")
        if not os.path.lexists(extracted):
            raise Failure(f"the backup {snapshot.id} does not contain {path}")
        return extracted
