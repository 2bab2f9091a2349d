"""The Patroni member on this host, and its cluster's keys in etcd."""

import base64
import contextlib
import hashlib
import hmac
import http.client
import json
import os
import re
import ssl
import time
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

import yaml

from hacluster_clients import request_patroni
from hacluster_node import http_request, mutual_tls, write_durably
from host_agent.process import AgentError, Json, Progress, execute, sleep, wait_until

CONFIG = "/etc/patroni/config.yml"
DEFAULT_TTL = 30
# Each describes the replaced data, and would keep the restored member from becoming the leader.
STALE_KEYS = ["leader", "status", "sync", "history", "failover", "failsafe"]


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def scram_verifier(password: str) -> str:
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 4096)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    return f"SCRAM-SHA-256$4096:{encode(salt)}${encode(stored)}:{encode(hmac.digest(salted, b'Server Key', 'sha256'))}"


class Patroni:
    @cached_property
    def config(self) -> Json:
        try:
            config: Json = yaml.safe_load(Path(CONFIG).read_text())
        except FileNotFoundError:
            raise AgentError("Patroni is not installed yet: run `hacluster apply` first") from None
        return config

    @cached_property
    def tls(self) -> ssl.SSLContext:
        etcd = self.config["etcd3"]
        return mutual_tls(etcd["cacert"], etcd["cert"], etcd["key"])

    def _request(self, server: str, path: str, body: Json | None = None, token: str | None = None) -> Json:
        """Sends a POST if there is a body, and a GET otherwise. Every failure is an OSError."""
        method, headers = "GET" if body is None else "POST", {"Authorization": token} if token else {}
        try:
            with http_request(method, f"https://{server}{path}", 5, self.tls, body, headers) as response:
                answer: Json = json.load(response)
        except (http.client.HTTPException, ValueError) as error:
            raise OSError(f"invalid response from {server}: {error}") from None
        if response.status != http.client.OK:
            raise OSError(f"{server}: {answer.get('message', response.reason)}")
        return answer

    def _transaction(self, operations: list[Json], conditions: Sequence[Json] = ()) -> Json:
        """Returns etcd's response. The operations run only if all conditions hold."""
        etcd = self.config["etcd3"]
        login = {"name": etcd["username"], "password": etcd["password"]}
        # This host's own member is tried first, because it cannot be switched off.
        own = self.config["restapi"]["connect_address"].split(":")[0] + ":"
        failure: OSError | None = None
        for endpoint in sorted(etcd["hosts"], key=lambda endpoint: not endpoint.startswith(own)):
            try:
                token = self._request(endpoint, "/v3/auth/authenticate", login)["token"]
                return self._request(endpoint, "/v3/kv/txn", {"compare": conditions, "success": operations}, token)
            except OSError as error:
                failure = error
        raise AgentError(f"etcd is unavailable, so Patroni cannot elect a leader: {failure}")

    def _key(self, name: str) -> str:
        return encode(f"{self.config['namespace'].rstrip('/')}/{self.config['scope']}/{name}".encode())

    def _member_keys(self) -> Json:
        return {"key": self._key("members/"), "range_end": self._key("members0")}

    def cluster(self) -> Json:
        """Returns the leader, the registered members, and whether failover is paused."""
        ranges = [{"key": self._key("leader")}, {"key": self._key("config")}, self._member_keys()]
        answer = self._transaction([{"request_range": keys} for keys in ranges])
        leader, config, members = (one["response_range"].get("kvs", []) for one in answer["responses"])
        settings = json.loads(base64.b64decode(config[0]["value"])) if config else {}
        states = {
            base64.b64decode(entry["key"]).decode().rpartition("/")[2]: json.loads(base64.b64decode(entry["value"]))
            for entry in members
        }
        return {
            "leader": base64.b64decode(leader[0]["value"]).decode() if leader else None,
            "is_paused": bool(settings.get("pause")),
            "members": list(states),
            "active": [name for name, member in states.items() if member.get("state") != "stopped"],
            "ttl": int(settings.get("ttl", DEFAULT_TTL)),
            "revision": int(answer["header"]["revision"]),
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
        deletions = [{"request_delete_range": {"key": self._key(name)}} for name in STALE_KEYS]
        identity = {"request_put": {"key": self._key("initialize"), "value": encode(system_id.encode())}}
        state = self.cluster()

        def try_reset() -> bool:
            state.update(self.cluster())
            if state["leader"] or state["active"]:
                return False
            no_leader = {"key": self._key("leader"), "target": "CREATE", "result": "EQUAL", "create_revision": 0}
            unchanged = {"target": "MOD", "result": "LESS", "mod_revision": state["revision"] + 1}
            answer = self._transaction([*deletions, identity], [no_leader, self._member_keys() | unchanged])
            return bool(answer.get("succeeded"))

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
        answer = self._transaction([{"request_range": {"key": self._key("initialize")}}])
        entries = answer["responses"][0]["response_range"].get("kvs", [])
        return base64.b64decode(entries[0]["value"]).decode() if entries else ""

    def replace_system_id(self, system_id: str) -> None:
        """Changes the cluster's identity, provided that this member still holds the leader lock."""
        deletions = [{"request_delete_range": {"key": self._key(name)}} for name in ("status", "history", "failover")]
        identity = {"request_put": {"key": self._key("initialize"), "value": encode(system_id.encode())}}
        name = encode(self.config["name"].encode())
        is_leader = {"key": self._key("leader"), "target": "VALUE", "result": "EQUAL", "value": name}
        if not self._transaction([*deletions, identity], [is_leader]).get("succeeded"):
            raise AgentError("this member has lost the leader lock")

    def ignore_slots(self, prefix: str, names: list[str]) -> None:
        """Makes `names` the only slots with the prefix that Patroni does not drop."""
        key = self._key("config")
        (entry,) = self._transaction([{"request_range": {"key": key}}])["responses"][0]["response_range"]["kvs"]
        config = json.loads(base64.b64decode(entry["value"]))
        others = [slot for slot in config.pop("ignore_slots", []) if not slot.get("name", "").startswith(prefix)]
        if slots := others + [{"name": name} for name in names]:
            config["ignore_slots"] = slots
        unchanged = {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": entry["mod_revision"]}
        put = {"request_put": {"key": key, "value": encode(json.dumps(config).encode())}}
        if not self._transaction([put], [unchanged]).get("succeeded"):
            raise AgentError("Patroni's configuration was changed at the same time", "run the command again")

    def password_statements(self) -> str:
        """Returns SQL that gives the internal roles the passwords that Patroni uses now."""
        roles = self.config["postgresql"]["authentication"].values()
        return "".join(
            f"""alter role "{role["username"]}" password '{scram_verifier(role["password"])}';""" for role in roles
        )

    def state(self) -> Json:
        port = self.config["restapi"]["listen"].rpartition(":")[2]
        with contextlib.suppress(OSError):
            return request_patroni(f"https://127.0.0.1:{port}/patroni", self.tls, 5)
        return {}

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
