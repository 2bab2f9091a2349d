"""The Patroni member on this host, and its cluster's keys in etcd."""

import contextlib
import json
import re
import time
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path

from hacluster_node.common import write_durably
from hacluster_node.host_agent.process import AgentError, Json, Progress, execute, sleep, wait_until
from hacluster_node.patroni.client import patroni_config, request_local
from hacluster_node.patroni.keys import PatroniKeys, member_fields, to_base64
from hacluster_node.postgres.scram import scram_verifier

CONFIG = "/etc/patroni/config.yml"
DEFAULT_TTL = 30
# Each describes the replaced data, and would keep the restored member from becoming the leader.
STALE_KEYS = ["leader", "status", "sync", "history", "failover", "failsafe"]


class Patroni:
    @cached_property
    def config(self) -> Json:
        try:
            return patroni_config()
        except FileNotFoundError:
            raise AgentError("Patroni is not installed yet: run `hacluster apply` first") from None

    @contextlib.contextmanager
    def _etcd(self) -> Iterator[PatroniKeys]:
        try:
            yield PatroniKeys(self.config, 5)
        except OSError as error:
            raise AgentError(f"etcd is unavailable, so Patroni cannot elect a leader: {error}") from None

    def cluster(self) -> Json:
        """Returns the leader, the registered members, and whether failover is paused."""
        with self._etcd() as etcd:
            keys = etcd.get_all()
        settings, members = json.loads(keys["config"].value or "{}"), member_fields(keys)
        return {
            "leader": keys["leader"].value or None,
            "is_paused": bool(settings.get("pause")),
            "members": list(members),
            "active": [name for name, member in members.items() if member.get("state") != "stopped"],
            "ttl": int(settings.get("ttl", DEFAULT_TTL)),
            "revision": max(key.revision for key in keys.values()),
        }

    def has_other_leader(self) -> bool:
        with contextlib.suppress(AgentError):
            return self.cluster()["leader"] not in (None, self.config["name"])
        return False

    def reset_cluster(self, system_id: str) -> None:
        """Prepares etcd for other data. Fails without a change unless every member is stopped.

        A member that has lost its connection to hacluster starts again with the old data, and may be
        the primary by now. The keys of a Patroni that was killed expire, so they only delay the reset.
        """
        state = self.cluster()

        def try_reset() -> bool:
            state.update(self.cluster())
            if state["leader"] or state["active"]:
                return False
            with self._etcd() as etcd:
                unchanged = etcd.condition("members/", target="MOD", result="LESS", mod_revision=state["revision"] + 1)
                operations = [*map(etcd.delete, STALE_KEYS), etcd.put("initialize", system_id)]
                return etcd.commit({"leader": 0}, *operations, conditions=[unchanged])

        if not wait_until(try_reset, state["ttl"] + 5, 1):
            running = state["leader"] or ", ".join(state["active"]) or "a member"
            raise AgentError(f"the switch was abandoned, because {running} is running with the previous data")

    @property
    def version(self) -> int:
        """The major version of PostgreSQL that Patroni is configured to run."""
        return int(Path(self.config["postgresql"]["bin_dir"]).parent.name)

    def use_data(self, data: Path, version: int) -> bool:
        """Points Patroni's next start at the data of a major version. Returns whether that is a change."""
        if self.version == version:
            return False
        wanted = {"data_dir": json.dumps(str(data)), "bin_dir": f"/usr/lib/postgresql/{version}/bin"}
        pattern = re.compile(r"^( +(data_dir|bin_dir):).*", re.MULTILINE)
        text = pattern.sub(lambda line: f"{line[1]} {wanted[line[2]]}", Path(CONFIG).read_text())
        write_durably(Path(CONFIG), text, 0o640, "postgres")
        del self.config
        return True

    def system_id(self) -> str:
        """Returns the system identifier of the only data that Patroni runs."""
        with self._etcd() as etcd:
            return etcd.get_all()["initialize"].value

    def replace_system_id(self, system_id: str) -> None:
        """Changes the cluster's identity, provided that this member still holds the leader lock."""
        with self._etcd() as etcd:
            is_leader = etcd.condition("leader", target="VALUE", value=to_base64(self.config["name"]))
            operations = [*map(etcd.delete, ["status", "history", "failover"]), etcd.put("initialize", system_id)]
            if not etcd.commit({}, *operations, conditions=[is_leader]):
                raise AgentError("this member has lost the leader lock")

    def ignore_slots(self, prefix: str, names: list[str]) -> None:
        """Makes `names` the only slots with the prefix that Patroni does not drop."""
        with self._etcd() as etcd:
            key = etcd.get_all()["config"]
            config = json.loads(key.value)
            others = [slot for slot in config.pop("ignore_slots", []) if not slot.get("name", "").startswith(prefix)]
            if slots := others + [{"name": name} for name in names]:
                config["ignore_slots"] = slots
            if not etcd.commit({"config": key.revision}, etcd.put("config", json.dumps(config))):
                raise AgentError("Patroni's configuration was changed at the same time", "run the command again")

    def password_statements(self) -> str:
        """Returns SQL that gives the internal roles the passwords that Patroni uses now."""
        roles = self.config["postgresql"]["authentication"].values()
        return "".join(
            f"""alter role "{role["username"]}" password '{scram_verifier(role["password"])}';""" for role in roles
        )

    def state(self) -> Json:
        return request_local(self.config["restapi"]["listen"].rpartition(":")[2], "/patroni")

    def is_primary(self) -> bool:
        state = self.state()
        return state.get("state") == "running" and state.get("role") in ("primary", "master")

    def wait_until_streaming(self, timeline: int, stall: float, progress: Progress) -> bool:
        """Waits while this replica makes progress. Returns False after `stall` seconds without any."""
        seen: set[str] = set()
        since = time.monotonic()
        while time.monotonic() - since < stall:
            state = self.state()
            if state.get("replication_state") == "streaming" and state.get("timeline", 0) >= timeline:
                return True
            if self._has_rewind_failed():
                return False
            is_copying = execute(["pgrep", "-u", "postgres", "-x", "pg_rewind|pg_basebackup"]).returncode == 0
            replaying = execute(["pgrep", "-u", "postgres", "-af", "^postgres: .*startup"]).stdout
            position = f"{state.get('state')} {state.get('xlog', {}).get('replayed_location')} {replaying.split()[1:]}"
            if is_copying or position not in seen:
                seen.add(position)
                since = time.monotonic()
            progress("copying from the primary" if is_copying else "rejoining the cluster")
            sleep(0.5)
        return False

    def _has_rewind_failed(self) -> bool:
        """Returns whether pg_rewind has failed since Patroni was started. Patroni does not try again."""
        invocation = execute(["systemctl", "show", "--value", "-p", "InvocationID", "patroni"]).stdout.strip()
        log = execute(["journalctl", "-q", "-o", "cat", "-n", "200", f"_SYSTEMD_INVOCATION_ID={invocation}"])
        return "Failed to rewind from healthy" in log.stdout
