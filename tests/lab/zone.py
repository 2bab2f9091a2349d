"""Stands in for Cloudflare: the name server of one zone, and the part of its API v4 that writes
records and tunnels. `zone.py ADDRESS CERT KEY AUTHORITY` answers there on ports 53
and 443, also as the authority, whose real directory lies at the address AUTHORITY.
Prints a line for each record that comes or goes."""
import base64
import itertools
import json
import socket
import socketserver
import ssl
import struct
import sys
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

ADDRESS, CERT, KEY, AUTHORITY = sys.argv[1:]
ZONE = "example.org"
REGIONS = ["region1.v2.argotunnel.com", "region2.v2.argotunnel.com"]
HERE = {f"ns.{ZONE}", "api.cloudflare.com", "acme-v02.api.letsencrypt.org", *REGIONS}
A, NS, SOA, TXT, SRV = 1, 2, 6, 16, 33
records, tunnels, numbers = {}, [], itertools.count(1)
# The stand-in for the edge accepts only this secret, so the one that a client sends is ignored.
TUNNEL = {"a": "account", "t": "6ff42ae2-765d-4adf-8112-31c55c1551ef", "s": base64.b64encode(b"tunnel-secret").decode()}


def labels(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.split(".")) + b"\0"


def start():
    """Data of the zone's SOA: a missing name may be kept for half an hour, as at Cloudflare."""
    return labels(f"ns.{ZONE}") + labels(f"dns.{ZONE}") + struct.pack("!5I", 1, 10000, 2400, 604800, 1800)


def found(name, kind):
    """Data of the records that answer a question: RFC 1035, 3.3."""
    if kind == A and name in HERE:
        # cloudflared retries quickly only while it has spare addresses, as it does at Cloudflare.
        return [socket.inet_aton(ADDRESS)] * (10 if name in REGIONS else 1)
    if (kind, name) == (SRV, "_v2-origintunneld._tcp.argotunnel.com"):
        return [struct.pack("!3H", 1, 1, 7844) + labels(region) for region in REGIONS]
    if name == ZONE:
        return {NS: [labels(f"ns.{ZONE}")], SOA: [start()]}.get(kind, [])
    texts = [one["content"].strip('"').encode() for one in records.values() if (one["name"], one["type"]) == (name, "TXT")]
    return [bytes([len(text)]) + text for text in texts] if kind == TXT else []


def reply(question):
    end = question.index(b"\0", 12)
    parts, at = [], 12
    while at < end:
        parts.append(question[at + 1:at + 1 + question[at]].decode().lower())
        at += 1 + question[at]
    name, kind = ".".join(parts), struct.unpack("!H", question[end + 1:end + 3])[0]
    answers = [b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 60, len(data)) + data for data in found(name, kind)]
    ours = name == ZONE or name.endswith("." + ZONE)
    rest = [labels(ZONE) + struct.pack("!HHIH", SOA, 1, 1800, len(start())) + start()] if ours and not answers else []
    known = answers or name == ZONE or name in HERE or name in {one["name"] for one in records.values()}
    head = question[:2] + struct.pack("!5H", 0x8580 | (0 if known else 3), 1, len(answers), len(rest), 0)
    return head + question[12:end + 5] + b"".join(answers + rest)


class Datagram(socketserver.BaseRequestHandler):
    def handle(self):
        question, server = self.request
        server.sendto(reply(question), self.client_address)


class Stream(socketserver.StreamRequestHandler):
    def handle(self):
        while size := self.rfile.read(2):
            answer = reply(self.rfile.read(int.from_bytes(size)))
            self.wfile.write(len(answer).to_bytes(2) + answer)


class Api(BaseHTTPRequestHandler):
    def answer(self, status, body):
        body = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def result(self, result):
        self.answer(200, {"success": True, "errors": [], "result": result})

    def request(self):
        url = urlsplit(self.path)
        asked = dict(parse_qsl(url.query))
        sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if url.path == "/directory":
            trusted = ssl.create_default_context(cafile=CERT)
            with urllib.request.urlopen(AUTHORITY, context=trusted) as directory:
                return self.answer(200, json.load(directory))
        if self.headers.get("Authorization") != "Bearer lab-dns-token":
            error = {"code": 10000, "message": "Authentication error"}
            return self.answer(403, {"success": False, "errors": [error], "result": None})
        match [self.command, *url.path.removeprefix("/client/v4/").split("/")]:
            case ["GET", "zones"]:
                self.result([{"id": "z1", "name": ZONE, "account": {"id": "account"}}] if asked["name"] == ZONE else [])
            case ["GET", "zones", "z1", "dns_records"]:
                name = asked.get("name") or asked["name.exact"]
                self.result([one for one in records.values() if one["name"] == name])
            case ["GET", "accounts", "account", "cfd_tunnel"]:
                self.result([one for one in tunnels if one["name"] == asked["name"]])
            case ["POST", "accounts", "account", "cfd_tunnel"]:
                tunnels.append({"id": TUNNEL["t"], "name": sent["name"], "status": "inactive"})
                self.result(tunnels[-1])
            case ["GET", "accounts", "account", "cfd_tunnel", _, "token"]:
                self.result(base64.b64encode(json.dumps(TUNNEL).encode()).decode())
            case ["POST", "zones", "z1", "dns_records"]:
                name = f"r{next(numbers)}"
                records[name] = {"id": name, **sent}
                print("added", sent["type"], sent["name"], flush=True)
                self.result(records[name])
            case ["DELETE", "zones", "z1", "dns_records", name]:
                print("removed", records.pop(name)["name"], flush=True)
                self.result({"id": name})
            case _:
                self.answer(404, {"success": False, "errors": [{"code": 7003, "message": "no route"}], "result": None})

    do_GET = do_POST = do_DELETE = request

    def log_message(self, *_):
        pass


socketserver.TCPServer.allow_reuse_address = True
names = socketserver.ThreadingUDPServer((ADDRESS, 53), Datagram), socketserver.ThreadingTCPServer((ADDRESS, 53), Stream)
for server in names:
    threading.Thread(target=server.serve_forever, daemon=True).start()
web = ThreadingHTTPServer((ADDRESS, 443), Api)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(CERT, KEY)
web.socket = context.wrap_socket(web.socket, server_side=True)
web.serve_forever()
