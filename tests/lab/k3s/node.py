"""The Kubernetes node of a server: containerd, the kubelet and kube-proxy, in the directories that K3s uses."""

import glob
import json
import os
import shutil
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pod_network
import programs
import settings
import yaml
from authority import CA, TLS
from control_plane import component_kubeconfig

AGENT = "/var/lib/rancher/k3s/agent"
SHIM_DIRECTORY = "/var/lib/rancher/k3s/data/stand-in/bin"
SOCKET = "/run/k3s/containerd/containerd.sock"
ROLES = {"node-role.kubernetes.io/control-plane": "true", "node-role.kubernetes.io/etcd": "true"}
CONTAINERD_CONFIG = f"""version = 2
root = "{AGENT}/containerd"
state = "{os.path.dirname(SOCKET)}"
grpc.address = "{SOCKET}"

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "lab.invalid/pause:1"
# The machine may not permit a lower OOM score.
restrict_oom_score_adj = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{pod_network.CNI_DIRECTORY}" }}
"""


def can_run_pods():
    return os.path.isdir("/run/carry-containers")


def registry_credentials() -> str:
    """Translates the logins in registries.yaml to containerd's configuration, as K3s does when it starts."""
    path = Path(settings.DIRECTORY, "registries.yaml")
    registries = yaml.safe_load(path.read_text())["configs"] if path.exists() else {}
    return "".join(
        f"registry.configs.{json.dumps(host)}.auth.{key} = {json.dumps(registry['auth'][key])}\n"
        for host, registry in registries.items()
        for key in ("username", "password")
    )


def start_containerd():
    for directory in (SHIM_DIRECTORY, f"{AGENT}/etc/containerd", pod_network.CNI_DIRECTORY):
        os.makedirs(directory, exist_ok=True)
    # Pods outlive the server, and their shims are recognized by this path.
    if not os.path.exists(f"{SHIM_DIRECTORY}/containerd-shim-runc-v2"):
        shutil.copy("/usr/bin/containerd-shim-runc-v2", SHIM_DIRECTORY)
    config = Path(f"{AGENT}/etc/containerd/config.toml")
    config.write_text(CONTAINERD_CONFIG + registry_credentials())
    environment = os.environ | {"PATH": f"{SHIM_DIRECTORY}:{os.environ['PATH']}"}
    with open(f"{AGENT}/containerd.log", "a") as log:
        command = ["containerd", "-c", str(config)]
        return subprocess.Popen(command, env=environment, stderr=log, preexec_fn=programs.exit_with_parent)


class Node:
    def __init__(self, config, client):
        self.config, self.client, self.tried = config, client, set()
        self.path = f"/api/v1/nodes/{config['node-name']}"

    def start(self):
        containerd = start_containerd()
        # The kubelet exits if containerd is not listening yet.
        command = ["ctr", "--address", SOCKET, "version"]
        while containerd.poll() is None and subprocess.run(command, check=False, capture_output=True).returncode != 0:
            time.sleep(0.5)
        self.import_images()
        return [containerd, self.start_kubelet(), self.start_proxy()]

    def start_kubelet(self):
        config = self.config
        flags = {
            "anonymous-auth": "false",
            "authentication-token-webhook": "true",
            "authorization-mode": "Webhook",
            "client-ca-file": CA[0],
            "cluster-dns": settings.service_address(config, 10),
            "cluster-domain": config["cluster-domain"],
            "container-runtime-endpoint": f"unix://{SOCKET}",
            "eviction-hard": "imagefs.available<5%,nodefs.available<5%",
            "fail-swap-on": "false",
            "hostname-override": config["node-name"],
            "kubeconfig": component_kubeconfig(config, "client-kubelet"),
            "node-ip": config["node-ip"],
            "protect-kernel-defaults": config.get("protect-kernel-defaults", False),
            "read-only-port": 0,
            "resolv-conf": config["resolv-conf"],
            "tls-cert-file": f"{TLS}/serving-kubelet.crt",
            "tls-private-key-file": f"{TLS}/serving-kubelet.key",
        }
        return programs.start("kubelet", flags | {"fail-cgroupv1": "true"}, config.get("kubelet-arg", []))

    def start_proxy(self):
        flags = {
            "cluster-cidr": self.config["cluster-cidr"],
            "conntrack-max-per-core": 0,
            "healthz-bind-address": "127.0.0.1",
            "hostname-override": self.config["node-name"],
            "kubeconfig": component_kubeconfig(self.config, "client-kube-proxy"),
            "proxy-mode": "iptables",
        }
        return programs.start("kube-proxy", flags, self.config.get("kube-proxy-arg", []))

    def register(self):
        """Adds the server's roles, and raises `OSError` until the kubelet has created the node."""
        self.client.patch(self.path, {"metadata": {"labels": ROLES}})

    def reconcile(self):
        self.import_images()
        pod_network.configure(self.config, self.client.items("/api/v1/nodes?resourceVersion=0"))

    def import_images(self):
        """Imports each new image archive. As in K3s, a failed import is not repeated before the next start."""
        for archive in glob.glob(f"{programs.DIRECTORY}/*.tar") + glob.glob(f"{AGENT}/images/*.tar"):
            marker = Path(f"{AGENT}/containerd/imported-{os.path.basename(archive)}")
            if not marker.exists() and archive not in self.tried:
                self.tried.add(archive)
                command = ["ctr", "--address", SOCKET, "--namespace", "k8s.io", "images", "import", archive]
                if subprocess.run(command, check=False).returncode == 0:
                    marker.touch()


class HealthHandler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"ok")

    def log_message(self, *_):
        pass


class NodeWithoutKubelet:
    """The node of a host that cannot run containers. It is always ready, and its pods stay pending."""

    def __init__(self, config, client):
        self.name, self.client = config["node-name"], client

    def start(self):
        server = HTTPServer(("127.0.0.1", 10248), HealthHandler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return []

    def register(self):
        path = f"/api/v1/nodes/{self.name}"
        self.client.apply(path, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": self.name, "labels": ROLES}})
        self.client.patch(f"{path}/status", {"status": {"conditions": [{"type": "Ready", "status": "True"}]}})

    def reconcile(self):
        """Does nothing, because this node has no images and no pod network."""
