#!/usr/bin/python3
"""A stand-in for Grafana: its configuration file, TLS, health check, plugins and admin password. It draws nothing."""

import base64
import configparser
import http.server
import re
import ssl
import sys
from pathlib import Path

# As in Grafana 13.2, the health check succeeds even if these plugins are missing.
PLUGINS = Path("/usr/share/grafana/data/plugins-bundled")

config = configparser.ConfigParser(interpolation=None)
config.read_string(Path(sys.argv[sys.argv.index("--config") + 1]).read_text())


def setting(section: str, key: str) -> str:
    return re.sub(r"\$__file\{(.*)\}", lambda match: Path(match[1]).read_text().strip(), config[section][key])


database = Path(setting("paths", "data"), "grafana.db")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        login = "Basic " + base64.b64encode(b"admin:" + database.read_bytes()).decode()
        if self.path.startswith("/public/plugins/"):
            self.send_response(200 if (PLUGINS / self.path.removeprefix("/public/plugins/")).exists() else 404)
        else:
            self.send_response(200 if self.path == "/api/health" or self.headers["Authorization"] == login else 401)
        self.send_header("Content-Length", "0")
        self.end_headers()


def serve() -> None:
    assert setting("server", "protocol") == "https" and len(setting("security", "secret_key")) >= 32
    # Like Grafana, it takes the password from the configuration only on its first start.
    if not database.exists():
        database.write_text(setting("security", "admin_password"))
    server = http.server.ThreadingHTTPServer(("", int(setting("server", "http_port"))), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(setting("server", "cert_file"), setting("server", "cert_key"))
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


if sys.argv[1] == "server":
    serve()
else:
    assert sys.argv[1] == "cli" and sys.argv[-3:] == ["admin", "reset-admin-password", "--password-from-stdin"]
    database.write_text(input())
