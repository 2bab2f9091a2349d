"""Stand-in for Cloudflare's load balancing API, after the paths and fields of its Python SDK 5.11.

Like the API, it adds fields of its own, and rejects the deletion of an object that is in use.
"""

import json
import sys
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

REQUIRED = {
    "/accounts/a1/load_balancers/monitors": {"type"},
    "/accounts/a1/load_balancers/pools": {"name", "origins"},
    "/zones/z1/load_balancers": {"name", "default_pools", "fallback_pool"},
}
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
    for origin in body.get("origins", []):
        origin["weight"] = 1
    objects[path][key] = body | {"id": key, "created_on": "2026-01-01T00:00:00Z"}
    return 200, objects[path][key]


class Api(BaseHTTPRequestHandler):
    def respond(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        is_authorized = self.headers["Authorization"] == "Bearer valid-lab-token"
        status, result = handle(self.command, self.path, body) if is_authorized else (403, "Authentication error")
        self.send_response(status)
        self.end_headers()
        self.wfile.write(
            json.dumps({"result": result} if status == 200 else {"errors": [{"message": result}]}).encode()
        )

    do_GET = do_POST = do_PUT = do_DELETE = respond


HTTPServer((sys.argv[1], int(sys.argv[2])), Api).serve_forever()
