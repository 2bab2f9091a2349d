"""Is healthy if it can read its columns. It logs whether it can reach its node."""

import os
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer

import psycopg

COLUMNS = "total, note"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with psycopg.connect(os.environ["DATABASE_URL"]) as database:
            database.execute(f"select {COLUMNS} from orders limit 1")
        self.send_response(200)
        self.end_headers()


with socket.socket() as probe:
    probe.settimeout(2)
    print("SSH is", "unreachable" if probe.connect_ex(("192.168.15.101", 22)) else "reachable", flush=True)
HTTPServer(("", 8080), Handler).serve_forever()
