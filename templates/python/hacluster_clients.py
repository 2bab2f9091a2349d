"""The clients for Patroni, psql, etcd and systemd that the programs and agents on nodes share."""

from __future__ import annotations

import binascii
import json
import os
import re
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from hacluster_node import Json, execute, http_request, mutual_tls, read_object

if TYPE_CHECKING:
    import ssl

    from psycopg2.extensions import connection

PATRONI_DIRECTORY = Path("/etc/patroni")
KEEPALIVED_DIRECTORY = Path("/etc/keepalived")
PATRONI_CA = "/etc/patroni/tls/ca.crt"
# A whole path would make `validate` require that file on every node that has this module.
LOCAL_PROGRAMS = "/usr/local/sbin"
# Names the primary whose leader lock was released early, for as long as that lock could have lasted.
FENCED_KEY = "fenced"
# The latest value of /sync whose voters are known to have every commit from before it was written.
CONFIRMED_KEY = "confirmed"
# Exists while this member holds the leader lock and waits for PostgreSQL to end its recovery.
PROMOTION_MARKER = Path("/run/postgresql/.promoting")


class RequestError(OSError):
    """The server has responded with an error."""


def verifying_tls(ca: str) -> ssl.SSLContext:
    """Returns a context without a client certificate that, like curl, trusts any certificate in the file `ca`."""
    import ssl

    context = ssl.create_default_context(cafile=ca)
    context.verify_flags = context.verify_flags & ~ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def request_json(
    method: str, url: str, timeout: float, tls: ssl.SSLContext, body: object = None, headers: Json | None = None
) -> Any:
    """Raises OSError unless the server responds with status 200."""
    from http.client import OK, HTTPException

    try:
        with http_request(method, url, timeout, tls, body, headers) as response:
            # Patroni logs an error if the client leaves before the end of the response.
            text = response.read()
        if response.status != OK:
            raise RequestError(f"{url} returned HTTP {response.status}")
        return json.loads(text)
    except (HTTPException, ValueError) as error:
        raise OSError(f"invalid response from {url}: {error}") from None


def patroni_config() -> Json:
    import yaml

    return dict(yaml.load((PATRONI_DIRECTORY / "config.yml").read_bytes(), yaml.CSafeLoader))


def request_patroni(
    url: str, tls: ssl.SSLContext, timeout: float, patch: Json | None = None, password: str = "", method: str = "PATCH"
) -> Json:
    """Sends a GET, or an authenticated request with the body `patch`."""
    import base64

    login = base64.b64encode(f"patroni:{password}".encode()).decode()
    method, headers = ("GET", {}) if patch is None else (method, {"Authorization": f"Basic {login}"})
    return dict(request_json(method, url, timeout, tls, patch, headers))


def call_patroni(config: Json, method: str, path: str, body: Json, timeout: float, address: str = "") -> None:
    """Sends a request that needs Patroni's certificate and password to a member, by default to this one."""
    api, tls = config["restapi"], mutual_tls(*(config["ctl"][name] for name in ("cacert", "certfile", "keyfile")))
    own, _, port = api["connect_address"].rpartition(":")
    url = f"https://{address or own}:{port}{path}"
    request_patroni(url, tls, timeout, body, api["authentication"]["password"], method)


def wake_patroni(config: Json, address: str = "") -> None:
    """A request to change the settings starts Patroni's next loop at once, even if it changes nothing."""
    with suppress(OSError):
        call_patroni(config, "PATCH", "/config", {"hacluster_wakeup": None}, 1, address)


def dynamic_config(data: Path) -> Json:
    """Returns the member's copy of the cluster-wide settings, or nothing before it has joined."""
    try:
        return read_object(data / "patroni.dynamic.json")
    except (OSError, ValueError):
        return {}


def has_quorum_commit(dynamic: Json) -> bool:
    return dynamic.get("synchronous_mode") == "quorum" and not dynamic.get("standby_cluster")


def connect_as_superuser(config: Json, host: str = "/var/run/postgresql", **options: Any) -> connection:
    """Opens a connection in autocommit mode to a member, by default to this one."""
    import psycopg2

    login: Json = {"dbname": "postgres"} | config["postgresql"]["authentication"]["superuser"]
    login.update(user=login.pop("username"), host=host, port=config["postgresql"]["connect_address"].split(":")[1])
    timeouts: Json = {"connect_timeout": 3, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}
    opened: connection = psycopg2.connect(**login | timeouts | options)
    opened.autocommit = True
    return opened


def query(server: connection, statement: str, **parameters: Any) -> list[Any]:
    cursor = server.cursor()
    cursor.execute(statement, parameters)
    return cursor.fetchall() if cursor.description else []


def run_as_postgres(server: connection, command: str) -> None:
    """Runs a shell command on the server's node. Raises psycopg2.Error if it fails."""
    query(server, "copy (select where false) to program %(command)s", command=command)


class VirtualRouter(NamedTuple):
    interface: str
    address: str
    # The time of the last change to keepalived's configuration.
    configured: float

    def is_held(self) -> bool:
        return f" {self.address}\n" in Path("/proc/net/fib_trie").read_text()


def database_router() -> VirtualRouter | None:
    """Returns nothing on a node without a database VIP."""
    settings = KEEPALIVED_DIRECTORY / "keepalived.conf"
    pattern = r"(?s)vrrp_instance database .*?interface (\S+).*?virtual_ipaddress \{\s*([\d.]+)"
    with suppress(OSError):
        if found := re.search(pattern, settings.read_text()):
            return VirtualRouter(found[1], found[2], settings.stat().st_mtime)
    return None


class WalActivity:
    """Detects writes to the WAL without a connection, which a server that hangs would not accept."""

    def __init__(self, data: Path) -> None:
        self.directory = data / "pg_wal"
        self.written, self.segment = 0, ""

    def has_advanced(self, may_scan: bool = True) -> bool:
        """Returns whether a segment was written since the previous call. Only a scan finds a new segment."""
        before = self.written, self.segment
        with suppress(OSError):
            self.written = os.stat(self.segment).st_mtime_ns
        if may_scan and self.written == before[0]:
            with suppress(OSError, ValueError), os.scandir(self.directory) as entries:
                segments = (entry for entry in entries if len(entry.name) == 24)
                self.written, self.segment = max((entry.stat().st_mtime_ns, entry.path) for entry in segments)
        return (self.written, self.segment) != before


def psql_command(psql: str | Path, port: int | str) -> list[str]:
    """Returns a command that prints bare values, never prompts, and stops at the first error."""
    return [str(psql), "-XqAtw", "-v", "ON_ERROR_STOP=1", "-p", str(port)]


class EtcdKey(NamedTuple):
    """The defaults stand for a key that does not exist."""

    value: str = ""
    revision: int = 0
    created: int = 0


class SyncState(NamedTuple):
    """The value of Patroni's key /sync. At most `quorum` of the voters lack a commit that the leader acknowledges."""

    leader: str
    voters: frozenset[str]
    quorum: int

    @classmethod
    def parse(cls, key: EtcdKey) -> SyncState:
        fields = json.loads(key.value or "{}")
        voters = frozenset(filter(None, (fields.get("sync_standby") or "").split(",")))
        return cls(fields.get("leader") or "", voters, int(fields.get("quorum") or 0))

    def is_covered_by(self, members: set[str]) -> bool:
        """Returns whether every acknowledged commit is on at least one of the members."""
        return self.leader in members or len(self.voters & members) > self.quorum


def member_fields(keys: dict[str, EtcdKey]) -> dict[str, Json]:
    """Returns what each member with a running Patroni has published, by its name."""
    found = {name.removeprefix("members/"): key for name, key in keys.items() if name.startswith("members/")}
    return {name: json.loads(key.value) for name, key in found.items() if key.value}


def own_name(config: Json, keys: dict[str, EtcdKey]) -> str:
    """Returns the name of this node's running Patroni. A new name in the configuration needs a restart."""
    url = f"https://{config['restapi']['connect_address']}/"
    names = [name for name, fields in member_fields(keys).items() if fields.get("api_url", "").startswith(url)]
    return max(names, key=lambda name: keys[f"members/{name}"].created, default=str(config["name"]))


def member_addresses(keys: dict[str, EtcdKey]) -> dict[str, str]:
    """The key /failsafe outlasts the key of a member whose Patroni has stopped."""
    urls = json.loads(keys["failsafe"].value or "{}")
    urls |= {name: fields["api_url"] for name, fields in member_fields(keys).items()}
    return {name: url.split("/")[2].rpartition(":")[0] for name, url in urls.items()}


class PatroniKeys:
    """The cluster's keys in etcd, through the JSON gateway and with Patroni's login. Methods raise OSError."""

    def __init__(self, config: Json, timeout: float, is_own_member_last: bool = False) -> None:
        etcd, address = config["etcd3"], config["restapi"]["connect_address"].rpartition(":")[0]
        self.prefix, self.timeout = f"{config['namespace']}{config['scope']}/", timeout
        self.tls = verifying_tls(etcd["cacert"])
        self.tls.load_cert_chain(etcd["cert"], etcd["key"])
        self.headers: Json = {}
        errors = []
        for host in sorted(etcd["hosts"], key=lambda host: host.startswith(f"{address}:") == is_own_member_last):
            self.url = f"https://{host}/v3"
            try:
                login = self.request("/auth/authenticate", {"name": etcd["username"], "password": etcd["password"]})
                self.headers = {"Authorization": login["token"]}
                return
            except OSError as error:
                errors.append(f"{host}: {error}")
        raise OSError(f"cannot log in to etcd: {'; '.join(errors)}")

    def request(self, path: str, body: Json) -> Json:
        return dict(request_json("POST", self.url + path, self.timeout, self.tls, body, self.headers))

    def get_all(self, revision: int = 0) -> dict[str, EtcdKey]:
        """Returns the keys as they were at `revision`, by default as they are."""
        keys: dict[str, EtcdKey] = defaultdict(EtcdKey)
        bounds = {"key": to_base64(self.prefix), "range_end": to_base64(self.prefix[:-1] + "0"), "revision": revision}
        for row in self.request("/kv/range", bounds).get("kvs", []):
            name, value = (binascii.a2b_base64(row.get(field, "")).decode() for field in ("key", "value"))
            keys[name.removeprefix(self.prefix)] = EtcdKey(value, int(row["mod_revision"]), int(row["create_revision"]))
        return keys

    def sync_states(self, keys: dict[str, EtcdKey]) -> list[SyncState]:
        """Returns the current value of /sync, and the earlier ones whose commits its voters may lack.

        Patroni drops a voter without waiting for the others. It does wait before it adds the first one.
        """
        key, confirmed = keys["sync"], keys[CONFIRMED_KEY]
        states = [SyncState.parse(key)]
        while states[-1].voters and 0 < confirmed.revision < key.revision:
            try:
                key = self.get_all(key.revision - 1)["sync"]
            except RequestError:
                # etcd has compacted its history.
                key = confirmed
            states.append(SyncState.parse(key))
        return [states[0], *(state for state in states[1:] if state.voters)]

    def grant_lease(self, seconds: int) -> str:
        return str(self.request("/lease/grant", {"TTL": seconds})["ID"])

    def put(self, name: str, value: str, lease: str = "0") -> Json:
        """Returns an operation for `commit`, as `delete` does."""
        return {"request_put": {"key": to_base64(self.prefix + name), "value": to_base64(value), "lease": lease}}

    def delete(self, name: str) -> Json:
        return {"request_delete_range": {"key": to_base64(self.prefix + name)}}

    def commit(self, revisions: dict[str, int], *operations: Json) -> bool:
        """Runs the operations as one transaction, unless a key no longer has the given revision."""
        conditions = [
            {"key": to_base64(self.prefix + name), "target": "MOD", "mod_revision": revision}
            for name, revision in revisions.items()
        ]
        return bool(self.request("/kv/txn", {"compare": conditions, "success": operations}).get("succeeded"))

    def release_lock(self, keys: dict[str, EtcdKey], *conditions: str) -> bool:
        """Deletes the leader lock, unless it, the settings or one of the keys `conditions` has changed since `keys`.

        Rewriting /sync fails the primary's attempt to commit without its standbys.
        """
        unchanged = {name: keys[name].revision for name in ["leader", "sync", "config", *conditions]}
        lease = self.grant_lease(int(json.loads(keys["config"].value).get("ttl", 30)))
        fenced = self.put(FENCED_KEY, keys["leader"].value, lease)
        # Patroni's cache receives the changes one by one, and must not show the new /sync beside the old lock.
        return self.commit(unchanged, self.delete("leader"), self.put("sync", keys["sync"].value), fenced)


def to_base64(text: str) -> str:
    return binascii.b2a_base64(text.encode(), newline=False).decode()


def etcdctl(url: str, *arguments: str) -> str:
    """Runs etcdctl as etcd's root user, and returns its output. Raises RuntimeError if it fails."""
    command = [f"{LOCAL_PROGRAMS}/etcdctl", f"--endpoints={url}", "--command-timeout=3s", *arguments]
    result = execute(*command, timeout=60)
    if result.returncode:
        raise RuntimeError(f"{' '.join(command)}: {result.stderr.strip()}")
    return result.stdout.strip()


def notify_systemd(message: bytes) -> None:
    import socket

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.sendto(message, os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))
