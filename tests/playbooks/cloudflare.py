"""Stands in for the part of Cloudflare's API v4 that a tunnel needs. It keeps state, and
has faults on demand: `--fault 429` answers the first request of each path so.
Prints its port, then one line a change. `POST /control` sets the attributes in its body.
Paths, parameters and fields follow cloudflare-go v6.6.0."""
import argparse
import itertools
import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

options = argparse.ArgumentParser()
options.add_argument("--fault", type=int)
options.add_argument("--record", action="append", default=[], help="TYPE=CONTENT that is there already")
options = options.parse_args()
options.outage, options.token, options.tunnel_status, options.zone_type = None, "token", "inactive", "full"

# Cloudflare's has 100.
PAGE = 2
ZONE = {"id": "z1", "name": "example.org", "account": {"id": "a1"}}
tunnels, records, refused, numbers = [], [], set(), itertools.count(1)
for record in options.record:
    kind, content = record.split("=")
    records.append({"id": f"r{next(numbers)}", "type": kind, "name": "app.example.org", "content": content, "proxied": False})


class Api(BaseHTTPRequestHandler):
    def answer(self, status, result=None, message=None):
        errors = [{"code": 1000, "message": message}] if message else []
        body = json.dumps({"success": not errors, "errors": errors, "messages": [], "result": result}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if status == 429:
            self.send_header("Retry-After", "1")
        self.end_headers()
        self.wfile.write(body)

    def request(self):
        url = urlsplit(self.path)
        asked = dict(parse_qsl(url.query))
        sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if url.path == "/control":
            vars(options).update(sent)
            return self.answer(200)
        if options.outage:
            return self.answer(options.outage, message="unavailable")
        if self.headers.get("Authorization") != "Bearer right":
            return self.answer(403, message="Authentication error")
        if options.fault and self.path not in refused:
            refused.add(self.path)
            return self.answer(options.fault, message="try again")
        match [self.command, *url.path.strip("/").split("/")]:
            case ["GET", "zones"]:
                return self.answer(200, [ZONE | {"type": options.zone_type}] if asked["name"] == ZONE["name"] else [])
            case ["GET", "accounts", "a1", "cfd_tunnel"]:
                return self.answer(200, [one | {"status": options.tunnel_status} for one in tunnels if one["name"] == asked["name"]])
            case ["POST", "accounts", "a1", "cfd_tunnel"]:
                tunnels.append({"id": f"t{next(numbers)}", **sent})
                print("tunnel", sent["name"], flush=True)
                return self.answer(200, tunnels[-1])
            case ["GET", "accounts", "a1", "cfd_tunnel", tunnel, "token"]:
                return self.answer(200, f"{options.token} of {tunnel}")
            case ["GET", "zones", "z1", "dns_records"]:
                found = [one for one in records if one["name"] == asked["name.exact"]]
                if "order" in asked:
                    found.sort(key=lambda one: one[asked["order"]])
                return self.answer(200, found[:PAGE])
            case ["POST", "zones", "z1", "dns_records"]:
                records.append({"id": f"r{next(numbers)}", **sent})
            case ["PUT", "zones", "z1", "dns_records", record]:
                records[:] = [{"id": record, **sent} if one["id"] == record else one for one in records]
            case ["DELETE", "zones", "z1", "dns_records", record]:
                print("deleted", *(one["name"] for one in records if one["id"] == record), flush=True)
                records[:] = [one for one in records if one["id"] != record]
                return self.answer(200, {"id": record})
            case _:
                return self.answer(404, message=f"no route for {self.command} {url.path}")
        print("record", sent["type"], sent["name"], sent["content"], flush=True)
        return self.answer(200, sent)

    do_GET = do_POST = do_PUT = do_DELETE = request

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Api)
print(server.server_port, flush=True)
server.serve_forever()
