"""Copies the output of this node's pods to the journal.

The container runtime appends lines of the form `TIME STREAM TAG MESSAGE` to NAMESPACE_POD_UID/CONTAINER/N.log. The
kubelet renames a full file to N.log.DATE, later replaces it with N.log.DATE.gz, and finally deletes it. A file is
therefore identified by its directory and the time of its first line, which stay the same.
"""

import glob
import gzip
import json
import os
import re
import signal
import socket
import stat
import sys
import time
import zlib
from contextlib import suppress
from pathlib import Path

from hacluster_node.common import read_object, write_durably

PODS = Path("/var/log/pods")
STATE = Path("/var/lib/hacluster-pod-logs/offsets.json")
JOURNAL = "/run/systemd/journal/socket"
PASS_SECONDS = 1.0
SAVE_SECONDS = 10
# The limit for each container. Further lines wait in their file.
LINES_PER_PASS = 1000
# An entry must fit into a datagram. By default, containerd splits a line after 16 KiB.
MAX_MESSAGE_BYTES = 65536
FILE_NAME = re.compile(r"\d+\.log(\.\d{8}-\d{6}(\.gz)?)?")
# A power failure can leave zeros in front of a line.
LINE = re.compile(rb"\0*(\d{4}-\S{1,40}) (stdout|stderr) ([FP])\S* (.+)\n")
CORRUPT_ARCHIVE = (EOFError, gzip.BadGzipFile, zlib.error)


class LogFile:
    """A file that stays open, so that its last lines can be read after the kubelet has deleted it."""

    def __init__(self, path: Path) -> None:
        self.path, self.is_corrupt = path, False
        self.file = gzip.GzipFile(path) if path.suffix == ".gz" else path.open("rb")
        self.inode = os.fstat(self.file.fileno()).st_ino
        self.namespace, self.pod, _ = path.parts[-3].split("_", 2)

    def identify(self) -> str | None:
        """Returns the file's identity, or None if it has no complete line."""
        with suppress(*CORRUPT_ARCHIVE):
            if (line := self.file.readline()).endswith(b"\n"):
                return f"{self.path.parent} {line[:40].partition(b' ')[0].decode(errors='replace')}"
        return None

    def is_deleted(self) -> bool:
        return os.fstat(self.file.fileno()).st_nlink == 0

    def read_line(self, offset: int) -> bytes:
        """Returns the line at `offset`, or nothing if that line is not complete yet."""
        if self.is_corrupt:
            return b""
        try:
            self.file.seek(offset)
            line = self.file.readline()
        except CORRUPT_ARCHIVE as error:
            print(f"skipping the rest of {self.path}: {error}", file=sys.stderr)
            self.is_corrupt = True
            return b""
        if line.endswith(b"\n"):
            return line
        # Nothing is appended to an archive, and each seek backwards would decompress it again.
        self.is_corrupt = bool(line) and self.path.suffix == ".gz"
        return b""

    def journal_entry(self, line: bytes) -> bytes | None:
        """Returns a datagram of the journal's native protocol, or None for an empty or corrupt line."""
        if not (match := LINE.fullmatch(line)):
            return None
        written, stream, tag, message = match.groups()
        fields = {
            # The slash keeps a pod from being taken for a program of the node.
            "SYSLOG_IDENTIFIER": f"{self.namespace}/{self.pod}",
            "PRIORITY": "6",
            "K8S_NAMESPACE": self.namespace,
            "K8S_POD": self.pod,
            "K8S_CONTAINER": self.path.parent.name,
            "K8S_STREAM": stream.decode(),
            "K8S_TIME": written.decode(errors="replace"),
        } | ({"K8S_PARTIAL": "true"} if tag == b"P" else {})
        head = "".join(f"{name}={value}\n" for name, value in fields.items())
        return b"%bMESSAGE=%b\n" % (head.encode(errors="replace"), message[:MAX_MESSAGE_BYTES])


class Copier:
    def __init__(self, journal: socket.socket) -> None:
        self.journal = journal
        # The open files, and the number of bytes that are copied from each, by identity.
        self.files: dict[str, LogFile] = {}
        self.offsets: dict[str, int] = {}
        with suppress(FileNotFoundError, ValueError):
            self.offsets = read_object(STATE)
        self.saved = dict(self.offsets)

    def open_new_files(self) -> None:
        inodes, has_missed_file = {log.inode for log in self.files.values()}, False
        # A plain file sorts before its archive. Unlike Path.glob, this function ignores a directory that vanishes.
        for path in map(Path, sorted(glob.glob(f"{PODS}/*_*_*/*/*.log*"))):
            try:
                status = path.lstat()
                if status.st_ino in inodes or not stat.S_ISREG(status.st_mode) or not FILE_NAME.fullmatch(path.name):
                    continue
                log = LogFile(path)
            except FileNotFoundError:
                has_missed_file = True
                continue
            identity = log.identify()
            if identity is None or identity in self.files:
                log.file.close()
            else:
                self.files[identity] = log
        # A file that was renamed during the search needs its offset in the next pass.
        if not has_missed_file:
            self.offsets = {identity: offset for identity, offset in self.offsets.items() if identity in self.files}

    def copy_lines(self, identity: str, limit: int) -> int:
        """Copies up to `limit` lines of a file, and returns their number."""
        log = self.files[identity]
        for count in range(limit):
            offset = self.offsets.get(identity, 0)
            if not (line := log.read_line(offset)):
                return count
            # The call blocks while the journal is busy.
            if entry := log.journal_entry(line):
                self.journal.sendto(entry, JOURNAL)
            self.offsets[identity] = offset + len(line)
        return limit

    def run_pass(self) -> None:
        self.open_new_files()
        remaining: dict[Path, int] = {}
        # The identities sort the files of a container by age.
        for identity, log in sorted(self.files.items()):
            is_deleted, limit = log.is_deleted(), remaining.get(log.path.parent, LINES_PER_PASS)
            remaining[log.path.parent] = limit - self.copy_lines(identity, limit)
            # An open file would keep its disk space. If it has an archive, the next pass continues there.
            if is_deleted:
                self.files.pop(identity).file.close()

    def save(self) -> None:
        if self.offsets != self.saved:
            write_durably(STATE, json.dumps(self.offsets))
            self.saved = dict(self.offsets)


def main() -> None:
    # SIGTERM is handled between two passes, so that a restart neither repeats nor omits a line.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    copier, next_save = Copier(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)), 0.0
    try:
        while not signal.sigtimedwait([signal.SIGTERM], PASS_SECONDS):
            copier.run_pass()
            if time.monotonic() >= next_save:
                next_save = time.monotonic() + SAVE_SECONDS
                # The lines of the pods may explain a full disk, so the copy continues without the state file.
                with suppress(OSError):
                    copier.save()
    finally:
        copier.save()


if __name__ == "__main__":
    main()
