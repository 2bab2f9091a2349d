"""Connections, TLS and HTTP requests."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hacluster_node.common import Json, Result, capture, execute

if TYPE_CHECKING:
    import ssl
    from http.client import HTTPResponse


class RequestError(OSError):
    """The server has responded with an error."""


def accepts_connections(address: str, port: int) -> bool:
    import socket

    with suppress(OSError), socket.create_connection((address, port), timeout=3):
        return True
    return False


def send_haproxy_command(admin_socket: str, command: str, timeout: float) -> str:
    import socket

    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(admin_socket)
        connection.sendall(f"{command}\n".encode())
        return connection.makefile().read()


def curl(*arguments: str) -> Result:
    """Runs curl without a proxy. Unlike `http_request`, it limits the time of the whole request."""
    return capture("curl", "-qfsS", "--noproxy", "*", "-m", "3", *arguments)


def verifying_tls(ca: str) -> ssl.SSLContext:
    """Returns a context without a client certificate that, like curl, trusts any certificate in the file `ca`."""
    import ssl

    context = ssl.create_default_context(cafile=ca)
    context.verify_flags = context.verify_flags & ~ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def mutual_tls(
    ca: str, certificate: str | Path, key: str | Path, *, is_server: bool = False, needs_root: bool = False
) -> ssl.SSLContext:
    """Returns a context that trusts only `ca`. With `needs_root`, an intermediate CA in that file is not enough."""
    import ssl

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH if is_server else ssl.Purpose.SERVER_AUTH, cafile=ca)
    context.verify_mode = ssl.CERT_REQUIRED
    context.verify_flags &= ~(ssl.VERIFY_X509_STRICT | (ssl.VERIFY_X509_PARTIAL_CHAIN if needs_root else 0))
    context.load_cert_chain(certificate, key)
    return context


@contextmanager
def http_request(
    method: str, url: str, timeout: float, tls: ssl.SSLContext | None, body: object = None, headers: Json | None = None
) -> Iterator[HTTPResponse]:
    """Sends `body` as JSON and yields the response, whatever its status. Ignores proxies and redirects."""
    from http.client import HTTPConnection, HTTPSConnection

    server, _, path = url.removeprefix("https://" if tls else "http://").partition("/")
    link = HTTPSConnection(server, timeout=timeout, context=tls) if tls else HTTPConnection(server, timeout=timeout)
    with closing(link):
        link.request(method, f"/{path}", None if body is None else json.dumps(body), headers or {})
        with link.getresponse() as response:
            yield response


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


def curl_with_login(user: str, password: str, *arguments: str) -> Result:
    """Runs curl without a proxy, and keeps the login out of its arguments."""
    login = json.dumps(f"{user}:{password}", ensure_ascii=False)
    return execute(
        "curl",
        "-qsS",
        "--noproxy",
        "*",
        "-m",
        "4",
        "--config",
        "-",
        *arguments,
        input=f"user = {login}\n",
        encoding="utf-8",
    )


def s3_options(region: str) -> list[str]:
    """Returns curl's options for a signed request without a body. curl 7.88 does not add the body's hash."""
    empty_hash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
    return ["--aws-sigv4", f"aws:amz:{region}:s3", "--header", f"x-amz-content-sha256: {empty_hash}"]
