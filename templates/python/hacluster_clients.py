"""The clients for Patroni, psql and etcd that the programs and agents on nodes share."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING

from hacluster_node import Json, execute, http_request

if TYPE_CHECKING:
    import ssl

PATRONI_CA = "/etc/patroni/tls/ca.crt"
# A whole path would make `validate` require that file on every node that has this module.
LOCAL_PROGRAMS = "/usr/local/sbin"


def verifying_tls(ca: str) -> ssl.SSLContext:
    """Returns a context without a client certificate that, like curl, trusts any certificate in the file `ca`."""
    import ssl

    context = ssl.create_default_context(cafile=ca)
    context.verify_flags = context.verify_flags & ~ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def request_patroni(
    url: str, tls: ssl.SSLContext, timeout: float, patch: Json | None = None, password: str = ""
) -> Json:
    """Sends a GET, or a PATCH with `patch`. Raises OSError unless Patroni responds with status 200."""
    import base64
    from http.client import OK, HTTPException

    login = base64.b64encode(f"patroni:{password}".encode()).decode()
    method, headers = ("GET", {}) if patch is None else ("PATCH", {"Authorization": f"Basic {login}"})
    try:
        with http_request(method, url, timeout, tls, patch, headers) as response:
            # Patroni logs an error if the client leaves before the end of the response.
            body = response.read()
        if response.status != OK:
            raise OSError(f"Patroni returned HTTP {response.status} for {url}")
        return dict(json.loads(body))
    except (HTTPException, ValueError) as error:
        raise OSError(f"invalid response from {url}: {error}") from None


def psql_command(psql: str | Path, port: int | str) -> list[str]:
    """Returns a command that prints bare values, never prompts, and stops at the first error."""
    return [str(psql), "-XqAtw", "-v", "ON_ERROR_STOP=1", "-p", str(port)]


def etcdctl(url: str, *arguments: str) -> str:
    """Runs etcdctl as etcd's root user, and returns its output. Raises RuntimeError if it fails."""
    command = [f"{LOCAL_PROGRAMS}/etcdctl", f"--endpoints={url}", "--command-timeout=3s", *arguments]
    result = execute(*command, timeout=60)
    if result.returncode:
        raise RuntimeError(f"{' '.join(command)}: {result.stderr.strip()}")
    return result.stdout.strip()
