"""Reads a pgBackRest stanza: its backups, timelines and WAL."""

import contextlib
import dataclasses
import json
import re
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Any

from hacluster_node.host_agent.process import AgentError, Json, execute, run

from .info import parse_stanzas
from .instance import Instance

# apt's helper reads every compression format that pgBackRest writes.
DECOMPRESS = ["/usr/lib/apt/apt-helper", "cat-file"]
PARALLEL_READS = 4
RECORD = re.compile(r"tx: +(\d+), lsn: ([0-9A-F]+/[0-9A-F]+), prev \S+ desc: (.*)")
TRANSACTION_END = re.compile(r"(?:COMMIT|ABORT)(?:_PREPARED (\d+):)? ")
RECORD_TIME = re.compile(r"(?:END_OF_RECOVERY .*?time|COMMIT) (\d{4}-\d\d-\d\d [\d:.]+) UTC")


class Archive:
    def __init__(self, instance: Instance) -> None:
        self.instance = instance
        # Repository path and modification time, by segment name.
        self.segments: dict[str, tuple[str, int]] = {}

    def _pgbackrest(self, *arguments: str, **options: Any) -> str:
        command = [*self.instance.pgbackrest(), "--io-timeout=20", *arguments]
        return run(command, postgres=True, **options)

    def _json(self, *arguments: str) -> Any:
        try:
            return json.loads(self._pgbackrest("--output=json", *arguments), strict=False)
        except ValueError:
            raise AgentError("pgBackRest cannot read the repository: check the backup passphrase") from None

    def _read_info(self, *options: str) -> Json:
        output = self._pgbackrest("--output=json", "info", *options)
        if (info := parse_stanzas(output)[0])["state"] != "readable":
            raise AgentError(f"cannot read the backups of {self.instance.stanza}: {info['message']}")
        return info

    @cached_property
    def info(self) -> Json:
        return self._read_info()

    def select_database(self, time: float | None, label: str | None) -> bool:
        """Turns to the data from before a major upgrade if the time or the backup is that old, and returns whether.

        Each upgrade adds a database to the stanza, with its own backups and WAL.
        """
        databases = self.info["databases"]
        matches = [
            backup["database"]
            for backup in self.info["backups"]
            if backup["label"] == label or (time is not None and backup["completed"] <= time)
        ]
        if not matches or matches[-1] == databases[-1]["id"]:
            return False
        (chosen,) = self.info["databases"] = [database for database in databases if database["id"] == matches[-1]]
        self.instance = dataclasses.replace(self.instance, version=int(chosen["version"]))
        if not Path(self.instance.program("postgres")).exists():
            hint = f"install the package postgresql-{chosen['version']} on the PostgreSQL nodes"
            raise AgentError(f"the target is before an upgrade from PostgreSQL {chosen['version']}", hint)
        if time is not None and all(run["archived"] + 1 < time for run in self.list_segments()):
            raise AgentError(
                f"the target is after the upgrade from PostgreSQL {chosen['version']}, but before the next backup",
                "`hacluster backup list` shows the backups and the recoverable ranges",
            )
        return True

    @cached_property
    def directory(self) -> str:
        database = self.info["databases"][-1]
        return f"archive/{self.instance.stanza}/{database['version']}-{database['id']}"

    @cached_property
    def entries(self) -> Json:
        entries: Json = self._json("repo-ls", self.directory)
        return entries

    def list_segments(self, from_log: str = "") -> list[Json]:
        """Returns runs of consecutive segments. `from_log` skips WAL below that 4 GiB log number."""
        directories = [name for name in self.entries if len(name) == 16 and "." not in name]
        wanted = [f"{self.directory}/{name}" for name in directories if name[8:] >= from_log]
        with ThreadPoolExecutor(PARALLEL_READS) as pool:
            for path, files in zip(wanted, pool.map(lambda path: self._json("repo-ls", path), wanted), strict=True):
                for name, file in files.items():
                    if re.fullmatch(r"[0-9A-F]{24}-[0-9a-f]{40}(\.\w+)?", name):
                        self.segments[name[:24]] = (f"{path}/{name}", file["time"])
        runs: list[Json] = []
        for name, (_, time) in sorted(self.segments.items()):
            if runs and int(runs[-1]["last"], 16) + 1 == int(name, 16):
                runs[-1].update(last=name, archived=time)
            else:
                runs.append({"first": name, "last": name, "archived": time})
        return runs

    def catalog(self, exact_since: float) -> Json:
        """Returns all that is needed to resolve a recovery target."""
        runs = self.list_segments()
        names = [name for name in self.entries if re.fullmatch(r"[0-9A-F]{8}\.history", name)]
        with ThreadPoolExecutor(PARALLEL_READS) as pool:
            timelines = list(pool.map(lambda name: self._timeline(name, exact_since), names))
        return {"info": self.info, "runs": runs, "timelines": timelines}

    def _timeline(self, name: str, exact_since: float) -> Json:
        """Reads a history file, and finds the time at which its timeline began.

        The file's own time is only an upper bound, because the file may have been archived late or
        copied to another repository. The WAL has the exact time.
        """
        history = self._pgbackrest("repo-get", f"{self.directory}/{name}")
        began = self.entries[name]["time"] + 1
        first = min((segment for segment in self.segments if segment.startswith(name[:8])), default=None)
        switches = re.findall(r"^\d+\s+(\S+)", history, re.MULTILINE)
        if first and switches and began >= exact_since and Path(self.instance.program("pg_waldump")).exists():
            with self._fetched([first]) as files:
                record = RECORD_TIME.search(self._waldump(files, "--start", switches[-1], "--limit", "10000"))
            if record:
                began = min(began, datetime.fromisoformat(record[1]).replace(tzinfo=UTC).timestamp())
        return {"id": int(name[:8], 16), "history": history, "began": began}

    def find_records(self, segments: list[str], kind: str, value: str) -> list[str]:
        """Returns the LSNs of a restore point, of a transaction's end, or of the last record."""
        options = {"name": ["--rmgr=XLOG"], "xid": ["--rmgr=Transaction"], "last": []}[kind]
        with self._fetched(segments) as files:
            records = RECORD.findall(self._waldump(files, *options))
        if kind == "name":
            return [lsn for _, lsn, text in records if text == f"RESTORE_POINT {value}"]
        if kind == "xid":
            ends = ((xid, lsn, TRANSACTION_END.match(text)) for xid, lsn, text in records)
            return [lsn for xid, lsn, end in ends if end and (end[1] or xid) == value]
        return [lsn for _, lsn, _ in records[-1:]]

    def tablespaces(self, label: str) -> list[Path]:
        """Returns the tablespace locations in a backup. Older pgBackRest versions list none."""
        with contextlib.suppress(AgentError):
            return [Path(path) for path in self._read_info(f"--set={label}")["backups"][0]["tablespaces"]]
        return []

    def damaged_files(self, label: str) -> list[str]:
        """Returns the files in which a backup found page checksum errors, relative to the data directory."""
        return list(self._read_info(f"--set={label}")["backups"][0]["damaged_files"])

    @contextlib.contextmanager
    def _fetched(self, segments: list[str]) -> Iterator[list[Path]]:
        """Downloads consecutive segments. They are named as one timeline, as pg_waldump requires."""
        with tempfile.TemporaryDirectory(prefix="hacluster-wal-", dir="/var/tmp") as directory:

            def fetch(segment: str) -> Path:
                source = self.segments[segment][0]
                packed, plain = Path(directory, Path(source).name), Path(directory, f"00000001{segment[8:]}")
                with packed.open("wb") as file:
                    self._pgbackrest("repo-get", source, stdout=file)
                if not packed.suffix:
                    return packed.rename(plain)
                with plain.open("wb") as file:
                    run([*DECOMPRESS, str(packed)], stdout=file)
                return plain

            with ThreadPoolExecutor(PARALLEL_READS) as pool:
                files = list(pool.map(fetch, segments))
            yield files

    def _waldump(self, files: list[Path], *options: str) -> str:
        # pg_waldump reports the end of the last segment as an error.
        command = [self.instance.program("pg_waldump"), *options, str(files[0]), str(files[-1])]
        return execute(command, env={"TZ": "UTC"}).stdout
