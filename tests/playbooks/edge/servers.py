"""The HTTP servers behind the proxy: applications that describe each request, and an authentication server."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

# The headers of the last health check of each application, and of the last request for authentication.
health_checks = {}
auth_request = {}
# The name and address of each instance that fails its health check and all authentication.
unhealthy = set()
STRICT_HEADERS = {"X-Frame-Options": "DENY", "Strict-Transport-Security": "max-age=63072000; includeSubDomains"}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, status, body="", headers=()):
        self.send_response(status)
        for header in [*headers, ("Content-Length", len(body))]:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body.encode())

    def authenticate(self):
        auth_request.clear()
        auth_request.update({name.lower(): value for name, value in self.headers.items()}, path=self.path)
        match self.headers["Cookie"]:
            case "session=ann":
                identity = [("Remote-User", "ann"), ("Remote-Groups", "a"), ("Remote-Groups", "b"), ("X-Email", "a@b")]
                self.respond(200, "OK", [*identity, ("X-Internal", "1")])
            case "session=guest":
                self.respond(204)
            case "session=banned":
                chunks = b"3\r\nban\r\n3\r\nned\r\n0\r\n\r\n"
                self.wfile.write(b"HTTP/1.1 403 Forbidden\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks)
            case "session=long":
                self.respond(401, "x" * 50_000)
            case "session=crash":
                self.close_connection = True
            case _:
                self.respond(302, "log in", [("Location", "/start"), ("Set-Cookie", "a=1"), ("Set-Cookie", "b=2")])

    def do_GET(self):
        name, address = self.server.name, self.connection.getsockname()[0]
        if (name, address) in unhealthy:
            return self.respond(500)
        if self.path.startswith("/verify"):
            return self.authenticate()
        if self.path == "/health":
            health_checks[name] = self.headers
        if self.path == "/strict":
            return self.respond(200, "", STRICT_HEADERS.items())
        if self.path == "/sleep":
            time.sleep(2)
        size = len(self.rfile.read(int(self.headers["Content-Length"] or 0)))
        headers = [(key.lower(), value) for key, value in self.headers.items()]
        return self.respond(200, json.dumps({"app": name, "address": address, "size": size, "headers": headers}))

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        """Ignores the connections that a proxy closes after a timeout."""


def serve(name, port):
    server = Server(("", port), Handler, bind_and_activate=False)
    # `server_bind` would look up the host name.
    server.socket.bind(server.server_address)
    server.server_activate()
    server.name = name
    threading.Thread(target=server.serve_forever, args=[60], daemon=True).start()
