"""Stand-in for Cloudflare's load balancing API, after the paths and fields of its Python SDK 5.11.

Like the API, it adds fields of its own, ignores `check_regions` in a new pool, and rejects the deletion of an object
that is in use. The first POST starts a rate limit.
"""

import json
import math
import sys
import time
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

REQUIRED = {
    "/accounts/a1/load_balancers/monitors": {"type"},
    "/accounts/a1/load_balancers/pools": {"name", "origins"},
    "/zones/z1/load_balancers": {"name", "default_pools", "fallback_pool"},
}
RATE_LIMIT_SECONDS = 3
objects: dict[str, dict[str, Any]] = {path: {} for path in REQUIRED}


def handle(method: str, path: str, body: dict[str, Any]) -> tuple[int, Any]:
    if path.startswith("/zones?"):
        return 200, [{"id": "z1", "account": {"id": "a1"}}] if path == "/zones?name=example.net" else []
    if method == "GET":
        return 200, list(objects[path].values())
    path, key = (path, uuid.uuid4().hex) if method == "POST" else path.rsplit("/", 1)
    if method == "DELETE":
        if any(key in json.dumps(items) for other, items in objects.items() if other != path):
            return 412, "the object is referenced by other objects"
        return 200, objects[path].pop(key)
    if missing := REQUIRED[path] - body.keys():
        return 400, f"missing fields: {missing}"
    if method == "POST":
        body.pop("check_regions", None)
    for origin in body.get("origins", []):
        origin["weight"] = 1
    objects[path][key] = body | {"id": key, "created_on": "2026-01-01T00:00:00Z"}
    return 200, objects[path][key]


class Api(BaseHTTPRequestHandler):
    limited_until = 0.0

    def respond(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        is_authorized = self.headers["Authorization"] == "Bearer valid-lab-token"
        if self.command == "POST" and not Api.limited_until:
            Api.limited_until = time.monotonic() + RATE_LIMIT_SECONDS
        if (delay := math.ceil(Api.limited_until - time.monotonic())) > 0:
            status, result = 429, "too many requests"
        else:
            status, result = handle(self.command, self.path, body) if is_authorized else (403, "Authentication error")
        self.send_response(status)
        if status == 429:
            self.send_header("Retry-After", str(delay))
        self.end_headers()
        self.wfile.write(
            json.dumps({"result": result} if status == 200 else {"errors": [{"message": result}]}).encode()
        )

    do_GET = do_POST = do_PUT = do_DELETE = respond


server = HTTPServer((sys.argv[1], int(sys.argv[2])), Api)
print(server.server_port, flush=True)
server.serve_forever()
