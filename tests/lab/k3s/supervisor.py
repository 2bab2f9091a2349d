"""The listener on K3s's HTTPS port. It serves K3s's own paths and forwards all others to kube-apiserver.

The first request of a connection selects the route for the whole connection."""

import asyncio
import base64
import contextlib
import http.client
import io
import json
import ssl
import threading
from http import HTTPStatus

import api
import authority
import bootstrap


def respond(path, headers, body):
    """Returns the status and the body for one of K3s's own paths."""
    if path == "/ping":
        return HTTPStatus.OK, "pong"
    if path == "/cacerts":
        return HTTPStatus.OK, authority.bootstrap()[authority.CA[0]]
    login = base64.b64decode(headers.get("Authorization", "").removeprefix("Basic ")).decode()
    try:
        if not bootstrap.load(login.partition(":")[2]):
            return HTTPStatus.UNAUTHORIZED, "not authorized"
        if path == "/v1-k3s/token":
            bootstrap.rotate(json.loads(body)["newToken"])
            return HTTPStatus.OK, ""
    except OSError as error:
        return HTTPStatus.INTERNAL_SERVER_ERROR, f"etcd failed: {error}"
    if path == "/v1-k3s/server-bootstrap":
        return HTTPStatus.OK, json.dumps(authority.bootstrap())
    return HTTPStatus.NOT_FOUND, "not found"


async def send(writer, status, text):
    head = f"HTTP/1.1 {status.value} {status.phrase}\r\nConnection: close\r\nContent-Length: {len(text.encode())}"
    writer.write(f"{head}\r\n\r\n{text}".encode())
    await writer.drain()


async def copy(reader, writer):
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()


class Supervisor:
    def __init__(self, port):
        self.port = port
        self.admin, self.anonymous = api.tls_context("client-admin"), api.tls_context()

    async def forward(self, head, reader, writer):
        """Passes on the administrator's identity. Pods send a bearer token, which needs no translation."""
        subject = (writer.get_extra_info("peercert") or {}).get("subject", ())
        context = self.admin if (("commonName", "system:admin"),) in subject else self.anonymous
        try:
            api_reader, api_writer = await asyncio.open_connection(api.ADDRESS, self.port, ssl=context)
        except OSError:
            await send(writer, HTTPStatus.SERVICE_UNAVAILABLE, "apiserver not ready")
            return
        api_writer.write(head)
        await asyncio.gather(copy(reader, api_writer), copy(api_reader, writer))

    async def handle(self, reader, writer):
        with contextlib.suppress(OSError, asyncio.IncompleteReadError), contextlib.closing(writer):
            head = await reader.readuntil(b"\r\n\r\n")
            request_line, _, fields = head.partition(b"\r\n")
            path = request_line.split()[1].decode()
            if path not in ("/ping", "/cacerts") and not path.startswith("/v1-k3s/"):
                await self.forward(head, reader, writer)
                return
            headers = http.client.parse_headers(io.BytesIO(fields))
            body = await reader.readexactly(int(headers.get("Content-Length", 0)))
            await send(writer, *await asyncio.to_thread(respond, path, headers, body))

    async def serve(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        serving = f"{authority.TLS}/serving-kube-apiserver"
        context.load_cert_chain(f"{serving}.crt", f"{serving}.key")
        context.load_verify_locations(authority.CA[0])
        context.verify_mode = ssl.CERT_OPTIONAL
        server = await asyncio.start_server(self.handle, "0.0.0.0", self.port, ssl=context, reuse_port=True)
        await server.serve_forever()


def start(port):
    threading.Thread(target=asyncio.run, args=(Supervisor(port).serve(),), daemon=True).start()
