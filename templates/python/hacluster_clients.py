"""The clients for Patroni, psql, etcd and systemd that the programs and agents on nodes share."""

from __future__ import annotations

import binascii
import json
import os
from collections import defaultdict
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from hacluster_node import Json, execute, http_request

if TYPE_CHECKING:
    import ssl

PATRONI_DIRECTORY = Path("/etc/patroni")
PATRONI_CA = "/etc/patroni/tls/ca.crt"
# A whole path would make `validate` require that file on every node that has this module.
LOCAL_PROGRAMS = "/usr/local/sbin"
# Names the primary whose leader lock was released early, for as long as that lock could have lasted.
FENCED_KEY = "fenced"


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
            raise OSError(f"{url} returned HTTP {response.status}")
        return json.loads(text)
    except (HTTPException, ValueError) as error:
        raise OSError(f"invalid response from {url}: {error}") from None


def patroni_config() -> Json:
    import yaml

    return dict(yaml.load((PATRONI_DIRECTORY / "config.yml").read_bytes(), yaml.CSafeLoader))


def request_patroni(
    url: str, tls: ssl.SSLContext, timeout: float, patch: Json | None = None, password: str = ""
) -> Json:
    """Sends a GET, or a PATCH with `patch`."""
    import base64

    login = base64.b64encode(f"patroni:{password}".encode()).decode()
    method, headers = ("GET", {}) if patch is None else ("PATCH", {"Authorization": f"Basic {login}"})
    return dict(request_json(method, url, timeout, tls, patch, headers))


def psql_command(psql: str | Path, port: int | str) -> list[str]:
    """Returns a command that prints bare values, never prompts, and stops at the first error."""
    return [str(psql), "-XqAtw", "-v", "ON_ERROR_STOP=1", "-p", str(port)]


class EtcdKey(NamedTuple):
    """The defaults stand for a key that does not exist."""

    value: str = ""
    revision: int = 0
    created: int = 0


def voters_of(sync: Json) -> list[str]:
    """Returns the synchronous standbys in the value of Patroni's key /sync."""
    return [name for name in (sync.get("sync_standby") or "").split(",") if name]


class PatroniKeys:
    """The cluster's keys in etcd, through the JSON gateway and with Patroni's login. Methods raise OSError."""

    def __init__(self, config: Json, timeout: float) -> None:
        etcd, address = config["etcd3"], config["restapi"]["connect_address"].rpartition(":")[0]
        self.prefix, self.timeout = f"{config['namespace']}{config['scope']}/", timeout
        self.tls = verifying_tls(etcd["cacert"])
        self.tls.load_cert_chain(etcd["cert"], etcd["key"])
        self.headers: Json = {}
        errors = []
        for host in sorted(etcd["hosts"], key=lambda host: not host.startswith(f"{address}:")):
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

    def get_all(self) -> dict[str, EtcdKey]:
        keys: dict[str, EtcdKey] = defaultdict(EtcdKey)
        bounds = {"key": to_base64(self.prefix), "range_end": to_base64(self.prefix[:-1] + "0")}
        for row in self.request("/kv/range", bounds).get("kvs", []):
            name, value = (binascii.a2b_base64(row.get(field, "")).decode() for field in ("key", "value"))
            keys[name.removeprefix(self.prefix)] = EtcdKey(value, int(row["mod_revision"]), int(row["create_revision"]))
        return keys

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
