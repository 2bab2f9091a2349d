"""Runs the real Traefik with what its Deployment says, against a stand-in for the API of
Kubernetes that has the objects of a file. In that file's folder lies the certificate.
Takes that folder and Traefik's path. Behind each Service answer two pods: the first one is
dead, the second says who it is. An optional third argument maps Services to the ports
of other servers for that second pod, in JSON. Prints Traefik's port for HTTPS and the one for HTTP."""
import base64
import http.client
import json
import os
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import yaml

folder, program = sys.argv[1:3]
own_pods = json.loads(sys.argv[3]) if sys.argv[3:] else {}
with open(f"{folder}/objects", encoding="utf-8") as text:
    objects = [one for one in yaml.safe_load_all(text) if one]


def read(name):
    with open(f"{folder}/{name}", "rb") as file:
        return base64.b64encode(file.read()).decode()


# As cert-manager leaves it.
objects.append({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
                "metadata": {"name": "ingress-certificate", "namespace": "ingress"},
                "data": {name: read(name) for name in ("tls.crt", "tls.key")}})
for one in objects:
    one["metadata"].update(uid=one["metadata"]["name"], resourceVersion="1")


class Quiet(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


class Pod(Quiet):
    def do_GET(self):
        self.answer(200, self.headers["X-Forwarded-For"] if self.path == "/client" else self.server.name)


class Api(Quiet):
    """Lists, and watches in which nothing happens."""

    def do_GET(self):
        asked = urlsplit(self.path)
        query, kind = parse_qs(asked.query), asked.path.rpartition("/")[2]
        if "sendInitialEvents" in query:
            return self.answer(422, json.dumps({"kind": "Status", "status": "Failure", "reason": "Invalid", "code": 422}))
        if "watch" in query:
            self.send_response(200)
            self.end_headers()
            return time.sleep(3600)
        found = [one for one in objects if one["kind"] == KINDS.get(kind)]
        group = asked.path.removeprefix("/apis/").split("/")
        head = {"kind": f"{KINDS.get(kind, 'Unknown')}List", "apiVersion": "/".join(group[:2]) if len(group) == 3 else "v1"}
        return self.answer(200, json.dumps({**head, "metadata": {"resourceVersion": "1"}, "items": found}))

    def do_PUT(self):
        self.answer(200, self.rfile.read(int(self.headers["Content-Length"])).decode())


KINDS = {"ingresses": "Ingress", "ingressclasses": "IngressClass", "services": "Service", "secrets": "Secret",
         "endpointslices": "EndpointSlice", "nodes": "Node", "configmaps": "ConfigMap"}


def serve(handler, name=""):
    server = ThreadingHTTPServer(("127.0.0.1", 0), handler)
    server.name, server.daemon_threads = name, True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


def pods(service):
    """Where a Service's requests go; its first pod died a moment ago."""
    meta, [port, *_] = service["metadata"], service["spec"]["ports"]
    ready = {"conditions": {"ready": True, "serving": True}}
    return [{
        "kind": "EndpointSlice", "apiVersion": "discovery.k8s.io/v1", "addressType": "IPv4",
        "metadata": {"name": f"{meta['name']}-{address}", "namespace": meta["namespace"], "uid": address, "resourceVersion": "1",
                     "labels": {"kubernetes.io/service-name": meta["name"]}},
        "endpoints": [{"addresses": [address], **ready}], "ports": [{"name": port["name"], "port": number, "protocol": "TCP"}],
    } for address, number in (("127.0.0.2", free()), ("127.0.0.1", own_pods.get(meta["name"]) or serve(Pod, meta["name"])))]


reservations = []


def free():
    """Keeps the port bound without listening, so that Traefik can use it but the kernel does not assign it again."""
    one = socket.socket()
    one.bind(("127.0.0.1", 0))
    one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservations.append(one)
    return one.getsockname()[1]


for service in [one for one in objects if one["kind"] == "Service"]:
    service["spec"]["clusterIP"] = "10.43.0.1"
    objects += pods(service)
own = {one["kind"]: one for one in objects if one["metadata"]["name"] == "traefik"}
traefik = own["Deployment"]
[volume] = traefik["spec"]["template"]["spec"]["volumes"]
[(name, content)] = own["Secret" if "secret" in volume else "ConfigMap"]["data"].items()
os.mkdir(f"{folder}/settings")
with open(f"{folder}/settings/{name}", "w", encoding="utf-8") as text:
    text.write(base64.b64decode(content).decode() if "secret" in volume else content)
[container] = traefik["spec"]["template"]["spec"]["containers"]
ports = {port["name"]: (port["containerPort"], free()) for port in container["ports"]}
words, api = [], serve(Api)
for word in container["args"]:
    if word.startswith("--providers.kubernetes") and word.endswith("=true") and word.count(".") == 1:
        words.append(word.replace("=true", f".endpoint=http://127.0.0.1:{api}"))
    for old, new in ports.values():
        word = word.replace(f"address=:{old}", f"address=127.0.0.1:{new}")
    words.append(word.replace("=/settings", f"={folder}/settings"))


def is_served(ingress):
    web = http.client.HTTPSConnection("127.0.0.1", ports["websecure"][1], timeout=5, context=ssl._create_unverified_context())
    web.request("GET", "/", headers={"Host": ingress["spec"]["rules"][0]["host"]})
    return web.getresponse().status != 404


with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", program, *words], stdout=sys.stderr) as process:
    probe = f"http://127.0.0.1:{ports['traefik'][1]}{container['readinessProbe']['httpGet']['path']}"
    while process.poll() is None:
        try:
            urllib.request.urlopen(probe, timeout=5).close()
            # It is ready before it knows the objects.
            if all(map(is_served, [one for one in objects if one["kind"] == "Ingress"])):
                break
        except OSError:
            pass
        time.sleep(0.1)
    print(ports["websecure"][1], ports["web"][1], flush=True)
