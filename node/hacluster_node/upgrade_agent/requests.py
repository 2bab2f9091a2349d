"""The requests of the primary, and the entry point of the upgrade agent."""

import contextlib
import dataclasses
import json
import sys

from hacluster_node.host_agent.process import AgentError, Json, run, shielded, wait_until
from hacluster_node.host_agent.protocol import serve
from hacluster_node.import_agent.object_kinds import Route
from hacluster_node.pgbackrest.server import stop_unit

from . import firewall
from .checks import check_server
from .conversion import convert
from .definitions import PREFIX
from .link import COPY_SLOT, RESTART_HINT, Link, link_name, remove_publications, remove_subscriptions
from .member import Member, slot_name
from .server import UNIT, Server
from .state import State
from .switch import VIP_HOLD, Switch, accepts_clients, is_vip_held, remove_drop_in

REPLICA_LAG_BYTES = 16 << 20
CAUGHT_UP = "select application_name from pg_stat_replication where pg_current_wal_lsn() - replay_lsn < %s"
# A standby needs each of these at least as high as its primary.
LIMITS = ["max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions"]


class Requests(Member):
    def __init__(self, fields: Json) -> None:
        super().__init__(fields)
        self.stanza: str = fields["stanza"]
        self.link: Link | None = None
        self.pending_switch: Switch | None = None

    def _state(self) -> State:
        assert self.state is not None
        return self.state

    def _link(self) -> Link:
        assert self.link is not None
        return self.link

    def assess(self, is_online: bool, has_replicas: bool) -> Json:
        route = Route("online" if is_online else "offline", self.wanted, PREFIX, has_replicas)
        live = self.live()
        findings = check_server(live, route, self.state is not None)
        if is_online and self.state:
            with contextlib.closing(Link(live, self.spare())) as link:
                try:
                    link.require_unchanged(self.state.definitions[str(live.version)])
                except AgentError as error:
                    findings.error("definitions", str(error), "; ".join(error.hints))
        return dataclasses.asdict(findings)

    def copy(self, script: str) -> None:
        """Creates the spare server and starts the replication to it. `script` has the functions for pg_upgrade."""
        state, live, spare = self._state(), self.live(), self.spare()
        link = Link(live, spare)
        names = [link_name(one.version, database.database) for one in (live, spare) for database in link.replicated]
        self._protect_slots(live, [COPY_SLOT, *names])
        for database in link.replicated:
            database.publish()
        state.definitions[str(live.version)] = link.read_definitions()
        start = convert(link, self.login, script, self.progress)
        self._start_spare(live, spare)
        for database in link.replicated:
            database.subscribe(start)
        link.close()
        self.progress("collecting planner statistics")
        for name in spare.databases():
            with spare.connect(name) as session:
                session.query("analyze")  # Unlike vacuumdb, this includes partitioned tables.
        state.phase = "replicating"
        state.save()

    def _protect_slots(self, live: Server, names: list[str]) -> None:
        self.patroni.ignore_slots(PREFIX, names)

        def is_loaded() -> bool:
            with contextlib.suppress(OSError, ValueError):
                ignored = json.loads(live.read("patroni.dynamic.json")).get("ignore_slots", [])
                return all({"name": name} in ignored for name in names)
            return False

        if not wait_until(is_loaded, 120):
            raise AgentError("Patroni has not loaded its configuration", "see `hacluster logs postgres`")

    def _start_spare(self, live: Server, spare: Server) -> None:
        workers = len(live.databases())
        processes = int(live.admin.value("show max_worker_processes")) + workers
        spare.start_as_spare({"max_logical_replication_workers": str(workers), "max_worker_processes": str(processes)})

    def _resume(self) -> Link:
        live, spare = self.live(), self.spare()
        self.link, definitions = Link(live, spare), self._state().definitions[str(live.version)]
        self.link.save_queries(definitions)
        self.link.require_unchanged(definitions)
        if not spare.pid:
            self._start_spare(live, spare)
        self.link.resume()
        return self.link

    def verify(self) -> int:
        """Proves that the spare server has all data, and returns the number of compared tables."""
        return self._resume().compare(self.progress)

    def check_rollback(self) -> None:
        """Fails unless the spare server has the live one's definitions and latest commit. Starts it if necessary."""
        if (primary := self.state and self.state.primary) != self.name:
            hint = f"run `hacluster switchover {primary}`" if primary else RESTART_HINT
            raise AgentError("the copy is not on the primary", hint)
        self._resume().wait_for_small_lag(self.progress)
        for error in check_server(self.live(), Route("online", self.spare().version, PREFIX), True).errors:
            raise AgentError(error["message"], error["hint"])

    def admit_replicas(self, replicas: dict[str, str]) -> dict[str, str]:
        """Prepares the spare server for standbys, given by name and address. Returns the settings that they need."""
        spare = self._link().subscriber
        existing = spare.admin.column("select slot_name from pg_replication_slots where restart_lsn is not null")
        for slot in {slot_name(name) for name in replicas} - set(existing):
            spare.admin.query(
                "select pg_drop_replication_slot(%s) from pg_replication_slots where slot_name = %s", slot, slot
            )
            spare.admin.query("select pg_create_physical_replication_slot(%s, true)", slot)
        self._link().copy_passwords()
        firewall.open_port(spare.port, list(replicas.values()))
        return {name: spare.admin.value(f"show {name}") for name in LIMITS}

    def prepare_switch(self, replicas: list[str]) -> None:
        state, link = self._state(), self._link()
        spare = link.subscriber
        self.progress("waiting for the replicas")
        if not wait_until(lambda: set(replicas) <= set(spare.admin.column(CAUGHT_UP, REPLICA_LAG_BYTES)), 600):
            raise AgentError("the copies on the replicas do not catch up", f"see `journalctl -u {UNIT}` there")
        remove_publications(spare)
        self.pending_switch = Switch(link, self.patroni, state.definitions[str(link.publisher.version)])
        state.definitions[str(spare.version)] = self.pending_switch.reverse.read_definitions()
        state.save()
        # The second checkpoint writes only the changes that arrived during the first.
        for _ in range(2):
            spare.admin.query("checkpoint")
            link.wait_for_small_lag(self.progress)

    def switch(self) -> bool:
        """Returns whether the VIP has stayed, so that the pools need not wait for Patroni."""
        assert self.pending_switch is not None
        with shielded():
            self.pending_switch.run()
        return is_vip_held()

    def archive_previous_wal(self) -> None:
        """Archives the last WAL of the version that was live, before the stanza is upgraded."""
        previous = self.spare()
        for ready in sorted((previous.data / "pg_wal/archive_status").glob("*.ready")):
            push = ["--no-archive-async", "archive-push", str(previous.data / "pg_wal" / ready.stem)]
            run(["pgbackrest", f"--stanza={self.stanza}", *push], postgres=True)
            ready.rename(ready.with_suffix(".done"))

    def reverse(self) -> None:
        """Turns the previous version into the subscriber."""
        live, spare = self.live(), self.spare()
        remove_subscriptions(live)
        if self._state().primary != self.name:
            raise AgentError("the primary has changed since the switch", RESTART_HINT)
        # Undoes the closing of the server if the switch was cut short.
        spare.write("pg_hba.conf", live.read("pg_hba.conf"))
        self._start_spare(live, spare)
        remove_publications(spare)
        link = Link(live, spare)
        for database in link.replicated:
            database.subscribe()
        link.close()

    def enter_phase(self, is_finished: bool) -> None:
        if self.state:
            self.state.publisher = self.patroni.version
            self.state.phase = "replicating" if is_finished else "finishing"
            self.state.save()

    def clean_up(self, is_connected: bool) -> str | None:
        if self.step_lock:
            firewall.close_port()
            remove_drop_in()
            if self.patroni.is_primary():
                VIP_HOLD.unlink(missing_ok=True)
        if self.step_lock and self.state and self.state.primary == self.name and self.state.phase == "copying":
            try:
                # The record must stay until the publications are gone, which only the primary can drop.
                if self.patroni.cluster()["leader"] != self.name or not accepts_clients(self.live()):
                    raise AgentError(f"{self.name} is no longer the primary")
                self.discard()
            except AgentError as error:
                stop_unit(UNIT)
                return f"the partial copy was not removed: {error}; run `hacluster upgrade --discard`"
        return super().clean_up(is_connected)


def main(fields: Json) -> None:
    requests = Requests(fields)
    serve(requests, requests.clean_up)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
