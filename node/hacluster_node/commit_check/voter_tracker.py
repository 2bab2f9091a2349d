"""Follows the synchronous standbys through the check's commits."""

import re
import time
from contextlib import closing

from hacluster_node.common import Json, attempts
from hacluster_node.patroni.client import wake_patroni
from hacluster_node.patroni.keys import CONFIRMED_KEY, EtcdKey, PatroniKeys, SyncState, own_name
from hacluster_node.postgres.client import connect_as_superuser, query

from .probe import TICK, Commit

# A sender that cannot send its error message needs a second signal.
END_SENDERS = """select pg_terminate_backend(pid, 100) or pg_terminate_backend(pid) from pg_stat_replication
where application_name = any(%(names)s)"""
COPIES = "select count(*) from pg_stat_replication where application_name = any(%(names)s) and flush_lsn >= %(lsn)s"
# The key is written again at this interval, in case etcd was rebuilt.
REFRESH_SECONDS = 300


class VoterTracker:
    def __init__(self) -> None:
        self.previous: Commit | None = None
        self.stalled_since = 0.0
        # Whether commits wait, and no standby makes progress.
        self.is_blocked = False
        self.confirmed_names: str | None = None
        self.confirmed_at = 0.0
        # The key /sync, and a WAL position from after its last change.
        self.candidate = EtcdKey(), "0/0"

    def release_commits(self, config: Json, commit: Commit) -> None:
        """Makes Patroni drop the standbys that make no progress while commits wait for them.

        The last one gets its `wal_sender_timeout`, which PostgreSQL restarts at every reply, even without progress.
        """
        previous, self.previous, self.is_blocked = self.previous, commit, False
        if not previous or commit.flushed != previous.flushed:
            self.stalled_since = time.monotonic()
        if not previous or len(current := commit.standbys_at(previous.lsn)) >= commit.required_standbys:
            return
        stalled = sorted(dict(commit.flushed.items() & previous.flushed.items()).keys() - current)
        self.is_blocked = bool(stalled) and not current and commit.flushed == previous.flushed
        if stalled and (current or 0 < commit.sender_timeout < time.monotonic() - self.stalled_since + TICK):
            print(f"disconnecting the standbys for which commits wait: {', '.join(stalled)}", flush=True)
            with closing(connect_as_superuser(config)) as server:
                query(server, END_SENDERS, names=stalled)
        wake_patroni(config)

    def confirm(self, config: Json, commit: Commit) -> None:
        """Records /sync in etcd, once its voters have all the WAL from before it was written."""
        if commit.standby_names == self.confirmed_names and time.monotonic() < self.confirmed_at + REFRESH_SECONDS:
            return
        self.confirmed_names = None
        etcd = PatroniKeys(config, 1)
        keys = etcd.get_all()
        key = keys["sync"]
        sync = SyncState.parse(key)
        required = len(sync.voters) - sync.quorum
        with closing(connect_as_superuser(config)) as server:
            if key != self.candidate[0]:
                self.candidate = key, query(server, "select pg_current_wal_flush_lsn()::text")[0][0]
            counts = (
                query(server, COPIES, names=sorted(sync.voters), lsn=self.candidate[1]) for _ in attempts(0.1, 0.02)
            )
            if sync.leader != own_name(config, keys) or not any(count >= required for ((count,),) in counts):
                return
        # Until the setting and the key agree, Patroni changes the key again.
        names = set(re.findall(r'[^",*]+', commit.standby_names.partition("(")[2][:-1]))
        is_steady = names == sync.voters and (not names or required == commit.required_standbys)
        if etcd.commit({"sync": key.revision}, etcd.put(CONFIRMED_KEY, key.value)) and is_steady:
            self.confirmed_names, self.confirmed_at = commit.standby_names, time.monotonic()
