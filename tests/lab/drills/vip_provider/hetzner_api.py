#!/usr/bin/python3
"""A stand-in for the servers, alias IPs, floating IPs and actions of Hetzner Cloud's API.

usage: hetzner_api.py ADDRESS

As a program, it routes the assigned addresses in the lab's network, logs each change to `api.log`, takes its fault from
the file `api.fault`, and exits after two hours.
"""

import json
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

TOKEN, READ_ONLY_TOKEN = "wLabTok1" * 8, "rLabTok1" * 8
NETWORK = {"id": 7, "name": "cluster", "ip_range": "192.168.0.0/16"}
FLOATING_IP = "203.0.113.10"
# Smaller than the real limit, so that three servers need two pages.
PAGE_SIZE = 2


class ApiError(Exception):
    pass


def new_server(number):
    net = {"network": 7, "ip": f"192.168.15.{100 + number}", "alias_ips": [], "mac_address": f"86:0:0:0:0:{number}"}
    return {"id": number, "name": f"node{number}", "private_net": [net], "public_net": {"ipv4": None}}


class Cloud:
    def __init__(self):
        self.objects = {
            "servers": [new_server(number) for number in (1, 2, 3)],
            "floating_ips": [{"id": 9, "name": "edge", "ip": FLOATING_IP, "type": "ipv4", "server": None}],
            "networks": [NETWORK],
            "actions": [],
        }
        self.fault, self.action_seconds, self.last_request = "", 1, 0
        self.locked, self.mutex = set(), threading.Lock()

    def current_fault(self):
        return self.fault

    def route(self, address, server):
        pass

    def find(self, kind, number):
        for item in self.objects[kind]:
            if item["id"] == int(number):
                return item
        raise ApiError(404, "not_found")

    def start_action(self, command, item, change):
        if item["name"] in self.locked:
            raise ApiError(423, "locked")
        self.locked.add(item["name"])
        action = {"id": len(self.objects["actions"]) + 1, "command": command, "status": "running", "error": None}
        self.objects["actions"].append(action)
        fault = self.current_fault()

        def finish():
            with self.mutex:
                if fault == "failing":
                    action.update(status="error", error={"code": "action_failed", "message": "Action failed"})
                else:
                    change()
                    action.update(status="success", progress=100)
                self.locked.remove(item["name"])

        threading.Timer(self.action_seconds * (12 if fault == "slow" else 1), finish).start()
        return {"action": action}

    def change_alias_ips(self, server, body):
        net, wanted = server["private_net"][0], body["alias_ips"]
        others = [other["private_net"][0] for other in self.objects["servers"] if other is not server]
        if body["network"] != net["network"]:
            raise ApiError(422, "server_not_attached_to_network")
        if any(other["network"] == net["network"] and set(wanted) & set(other["alias_ips"]) for other in others):
            raise ApiError(409, "ip_not_available")

        def change():
            for address in set(net["alias_ips"]) ^ set(wanted):
                self.route(address, server if address in wanted else None)
            net["alias_ips"] = wanted

        return self.start_action("change_alias_ips", server, change)

    def assign(self, floating, server):
        def change():
            floating["server"] = server["id"]
            self.route(floating["ip"], server)

        return self.start_action("assign_floating_ip", floating, change)

    def admit(self, method, token):
        if self.current_fault() == "down":
            raise ApiError(503, "maintenance")
        if token not in (TOKEN, READ_ONLY_TOKEN):
            raise ApiError(401, "unauthorized")
        if token == READ_ONLY_TOKEN and method != "GET":
            raise ApiError(403, "token_readonly")
        # A used-up allowance grows by one request a second.
        if self.current_fault() == "limited" and time.monotonic() - self.last_request < 1:
            raise ApiError(429, "rate_limit_exceeded")
        self.last_request = time.monotonic()

    def respond(self, method, path, query, body):
        match method, path.split("/")[2:]:
            case "GET", [kind] if kind in self.objects:
                filters = {key: query[key] for key in ("id", "name") if key in query}
                items = [item for item in self.objects[kind] if all(str(item[k]) == v for k, v in filters.items())]
                page = int(query.get("page", 1))
                pages = {"page": page, "next_page": page + 1 if len(items) > page * PAGE_SIZE else None}
                return {kind: items[(page - 1) * PAGE_SIZE : page * PAGE_SIZE], "meta": {"pagination": pages}}
            case "GET" | "PUT", [kind, number] if kind in self.objects:
                return {kind[:-1]: self.find(kind, number)}
            case "POST", ["servers", number, "actions", "change_alias_ips"]:
                return self.change_alias_ips(self.find("servers", number), body)
            case "POST", ["floating_ips", number, "actions", "assign"]:
                return self.assign(self.find("floating_ips", number), self.find("servers", body["server"]))
        raise ApiError(404, "not_found")


class LabCloud(Cloud):
    def current_fault(self):
        return Path("api.fault").read_text().strip()

    def route(self, address, server):
        change = ["replace", address, "via", server["private_net"][0]["ip"]] if server else ["delete", address]
        subprocess.run(["ip", "route", *change], check=True)
        with Path("api.log").open("a") as log:
            print(address, server["name"] if server else "none", file=log)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url, cloud = urlsplit(self.path), self.server.cloud
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        with cloud.mutex:
            try:
                cloud.admit(self.command, self.headers.get("Authorization", "").removeprefix("Bearer "))
                status = 201 if self.command == "POST" else 200
                text = json.dumps(cloud.respond(self.command, url.path, dict(parse_qsl(url.query)), body))
            except ApiError as error:
                status, code = error.args
                text = json.dumps({"error": {"code": code, "message": "the request was refused"}})
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("RateLimit-Reset", str(int(time.time()) + 3600))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self):
        self.do_GET()

    def do_PUT(self):
        self.do_GET()

    def log_message(self, *_):
        pass


def serve(cloud, address, port):
    server = ThreadingHTTPServer((address, port), Handler)
    server.cloud = cloud
    threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
    return server


if __name__ == "__main__":
    serve(LabCloud(), sys.argv[1], 8090)
    time.sleep(2 * 3600)
