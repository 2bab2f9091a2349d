"""Opens new database connections for each request, with the URLs of its environment and of its configuration file."""

import os
import signal
import sys
import tomllib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg

VERSION = "one"
CONFIG = tomllib.loads(Path("/etc/site.toml").read_text())


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        for url in [os.environ["DATABASE_URL"], CONFIG["database"]] if self.path == "/" else []:
            with psycopg.connect(url) as database:
                database.execute("insert into visits default values")
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{VERSION} {CONFIG['greeting']}".encode())

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
