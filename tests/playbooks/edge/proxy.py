"""Starts a real proxy with the rendered files. Needs its own network and mount namespaces."""

import importlib
import json
import shutil
import subprocess
import sys
from pathlib import Path

import servers

HERE = Path(__file__).parent
sys.path.insert(0, str(Path(__file__).parents[3] / "node"))
edge = importlib.import_module("hacluster_node.edge.main")
ENDS_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]


def run(*command, **options):
    subprocess.run(command, check=True, capture_output=True, **options)


def make_certificate(path, name, *options):
    """Writes PATH.crt and PATH.key."""
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{path}.key"]
    subject = ["-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}"]
    run("openssl", "req", "-x509", *key, *subject, "-out", f"{path}.crt", *options)


def start_edge(directory, program, real_routes=()):
    """Starts the proxy as edge.service does, and returns its HTTPS port. The caller serves `real_routes` itself."""
    run("mount", "-t", "tmpfs", "none", "/run")
    Path("/run/edge").mkdir()
    for address in ("192.168.15.101", "192.168.15.102"):
        run("ip", "address", "add", address, "dev", "lo")
    for path in directory.glob("haproxy.cfg"):
        path.write_text(path.read_text().replace(str(edge.CONFIG), str(directory)))
    make_certificate(directory / "cluster", "*.example.org")
    edge.CONFIG = directory
    edge.read_settings.__defaults__ = (directory / "edge.json",)
    # The group `edge` does not exist here.
    edge.install = edge.write_durably
    settings = edge.read_settings()
    for route in settings["routes"]:
        if route["name"] not in real_routes:
            servers.serve(route["name"].partition("-")[2], int(route["upstreams"][0].partition(":")[2]))
    edge.prepare()
    if settings["proxy"] == "haproxy":
        options = ["-dW", "-f", edge.RUNTIME / "haproxy.cfg"]
    else:
        options = [f"--configfile={directory}/traefik.yml"]
    subprocess.Popen([*ENDS_WITH_PARENT, program, *options], stdout=sys.stderr)
    edge.VERIFY_SECONDS = 60
    edge.verify()
    return 443


def start_ingress(directory, program, names):
    """Starts Traefik as its Deployment does, and returns its HTTPS port."""
    ports = {name: 9100 + index for index, name in enumerate(names)}
    for name, port in ports.items():
        servers.serve(name, port)
    # These lines stand in for the cluster's DNS and for the Service of `login`.
    (directory / "hosts").write_text("127.0.0.1 localhost login.login.svc\n")
    run("mount", "--bind", directory / "hosts", "/etc/hosts")
    servers.serve("login", 80)
    make_certificate(directory / "tls", "*.example.org")
    command = [sys.executable, HERE.parent / "traefik.py", directory, shutil.which(program), json.dumps(ports)]
    process = subprocess.Popen([*ENDS_WITH_PARENT, *command], stdout=subprocess.PIPE)
    return int(process.stdout.readline().split()[0])
