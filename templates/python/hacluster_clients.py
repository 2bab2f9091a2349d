"""The clients for Patroni, psql and etcd that the programs and agents on nodes share."""

from __future__ import annotations

import binascii
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hacluster_node import Json, execute, http_request

if TYPE_CHECKING:
    import ssl

PATRONI_DIRECTORY = Path("/etc/patroni")
PATRONI_CA = "/etc/patroni/tls/ca.crt"
# A whole path would make `validate` require that file on every node that has this module.
LOCAL_PROGRAMS = "/usr/local/sbin"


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

    def get(self, name: str) -> tuple[str, int]:
        """Returns a key's value and revision, which is 0 if the key does not exist."""
        for row in self.request("/kv/range", {"key": to_base64(self.prefix + name)}).get("kvs", []):
            return binascii.a2b_base64(row.get("value", "")).decode(), int(row["mod_revision"])
        return "", 0

    def replace(self, name: str, value: str, revision: int) -> bool:
        """Writes a key, unless it has changed since `revision`."""
        key = to_base64(self.prefix + name)
        condition = {"key": key, "target": "MOD", "mod_revision": revision}
        write = {"request_put": {"key": key, "value": to_base64(value)}}
        return bool(self.request("/kv/txn", {"compare": [condition], "success": [write]}).get("succeeded"))


def to_base64(text: str) -> str:
    return binascii.b2a_base64(text.encode(), newline=False).decode()


def etcdctl(url: str, *arguments: str) -> str:
    """Runs etcdctl as etcd's root user, and returns its output. Raises RuntimeError if it fails."""
    command = [f"{LOCAL_PROGRAMS}/etcdctl", f"--endpoints={url}", "--command-timeout=3s", *arguments]
    result = execute(*command, timeout=60)
    if result.returncode:
        raise RuntimeError(f"{' '.join(command)}: {result.stderr.strip()}")
    return result.stdout.strip()
