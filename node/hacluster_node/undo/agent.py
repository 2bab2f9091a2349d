"""The agent of `undo`, `branch create` and `app deploy --check`.

One member reads a transaction's rows into a file, which hacluster relays to the primary's agent.
"""

import base64
import json
import subprocess
import sys
import tempfile
import zlib
from collections.abc import Generator, Iterator
from contextlib import closing
from functools import cached_property
from pathlib import Path
from typing import IO, Any

import psycopg2

from hacluster_node.branch.agent import BranchAgent
from hacluster_node.host_agent.process import AgentError, Json
from hacluster_node.host_agent.protocol import ProgressReporter, serve
from hacluster_node.pgbackrest.instance import Instance
from hacluster_node.postgres.client import query
from hacluster_node.postgres.wal_source import WalSource

from .changes import ChangeReader, database_of
from .listing import describe
from .reversal import Reversal
from .stepper import Stepper, recovery_target
from .transactions import Transaction, TransactionReader

# This directory is encrypted if the data is.
SCRATCH = Path("/var/lib/postgresql")
# In Base64 or JSON, a piece must fit into the transport's lines of 1 MiB.
PIECE_BYTES = 700 << 10
SCRIPT_CHARACTERS = 64 << 10
INSTANCE_SECONDS = 86400


def connect_by_oid(connect: Any, oid: int) -> Any:
    """A database may have been renamed since the transaction."""
    with closing(connect("postgres")) as session:
        for (name,) in query(session, "select datname from pg_database where oid = %(oid)s", oid=oid):
            return connect(name)
    raise AgentError("the transaction has not changed a database that still exists")


class UndoAgent(BranchAgent):
    batches: Generator[list[Transaction], None, None] | None = None
    script: Iterator[str] | None = None
    deletion: subprocess.Popen[bytes] | None = None
    reversal: Reversal

    @cached_property
    def file(self) -> IO[bytes]:
        return tempfile.TemporaryFile(dir=SCRATCH)

    def _reader(self, wal: WalSource) -> TransactionReader:
        return TransactionReader(
            wal, self.instance.program("pg_waldump"), self.instance.version, SCRATCH, self.progress
        )

    def next_transactions(self, position: int, since: float, table: str | None, min_rows: int) -> list[Json] | None:
        """Returns the large transactions of the next older part of the WAL, or None after the last part."""
        self.batches = self.batches or self._reader(self.member.wal(position)).since(since)
        batch = next(self.batches, None)
        return None if batch is None else describe(batch, self.member.connect, table, min_rows)

    def read_changes(self, xid: int, position: int) -> Json:
        wal = self.member.wal(position)
        transaction = self._reader(wal).find(xid)
        if (later := transaction.undone_by) is not None:
            raise AgentError(
                f"transaction {later} has already undone {xid}", f"to reverse that, run `hacluster undo {later}`"
            )
        database = database_of(transaction)
        connect_by_oid(self.member.connect, database).close()
        self._allocate(f"undo-{xid}", INSTANCE_SECONDS)
        server = self._branch()
        source = server.start_standby(wal, transaction.start, recovery_target(transaction))
        reader = ChangeReader(transaction, lambda: connect_by_oid(server.connect, database), server.work)
        changes = reader.read(Stepper(server.feed, wal, server.connect, server.check, self.progress), self.file)
        self.file.seek(0)
        # Deleting the instance takes seconds, in which the primary can already restore the rows.
        self.deletion, self.server = subprocess.Popen(["systemctl", "--quiet", "stop", server.slot.unit]), None
        server.detach()
        return changes | {"database": database, "source": source}

    def read_piece(self) -> str | None:
        piece = self.file.read(PIECE_BYTES)
        return base64.b64encode(zlib.compress(piece, 1)).decode() if piece else None

    def write_piece(self, piece: str) -> None:
        self.file.write(zlib.decompress(base64.b64decode(piece)))

    def load_changes(self, changes: Json) -> str:
        """Returns the name of the database."""
        self.reversal = Reversal(connect_by_oid(self.member.connect, changes["database"]), changes, self.file)
        return str(self.reversal.session.info.dbname)

    def plan_undo(self) -> list[Json]:
        return self.reversal.plan()

    def conflicts(self, oid: int, offset: int, limit: int) -> list[str]:
        return self.reversal.conflicts(oid, offset, limit)

    def apply_undo(self, skips_conflicts: bool) -> Json:
        return self.reversal.apply(skips_conflicts, self.progress)

    def read_script(self, skips_conflicts: bool) -> str | None:
        """Returns the next part of the script, or None after the last."""
        if self.script is None:
            texts = (piece.decode() for piece in self.reversal.script(skips_conflicts))
            self.script = (
                text[at : at + SCRIPT_CHARACTERS] for text in texts for at in range(0, len(text), SCRIPT_CHARACTERS)
            )
        return next(self.script, None)

    def clean_up(self, is_connected: bool) -> str | None:
        if self.batches:
            self.batches.close()
        if self.deletion:
            self.deletion.wait()
        return super().clean_up(is_connected)


if __name__ == "__main__":
    agent = UndoAgent(Instance.parse(json.loads(sys.argv[1])), ProgressReporter())
    serve(agent, agent.clean_up, psycopg2.Error)
