"""Loads a database from an SQL script that arrives in compressed pieces."""

import base64
import contextlib
import subprocess
import tempfile
import zlib

from hacluster_node.host_agent.process import AgentError

from .staging import Staging


class ScriptLoad:
    def __init__(self, staging: Staging) -> None:
        self.staging = staging
        self.decompressor = zlib.decompressobj()
        self.errors = tempfile.TemporaryFile()  # noqa: SIM115
        psql = [staging.cluster.program("psql"), "-Xqw", "-v", "ON_ERROR_STOP=1"]
        self.psql = subprocess.Popen(
            [*psql, f"--dbname={staging.cluster.conninfo(staging.name)}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=self.errors,
        )

    def write(self, piece: str) -> None:
        assert self.psql.stdin is not None
        try:
            self.psql.stdin.write(self.decompressor.decompress(base64.b64decode(piece)))
            self.psql.stdin.flush()
        except BrokenPipeError:
            raise self._failure() from None

    def end_input(self) -> None:
        assert self.psql.stdin is not None
        if not self.decompressor.eof:
            raise AgentError("the copy is incomplete")
        with contextlib.suppress(BrokenPipeError):
            self.psql.stdin.close()

    def has_finished(self) -> bool:
        if self.psql.poll():
            raise self._failure()
        return self.psql.returncode == 0

    def cancel(self) -> None:
        self.psql.kill()
        self.psql.wait()

    def _failure(self) -> AgentError:
        self.psql.wait()
        self.errors.seek(0)
        return AgentError(f"cannot load the copy: {self.errors.read().decode(errors='replace').strip()[-2000:]}")
