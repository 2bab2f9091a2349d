"""A K3s server: it bootstraps or joins a cluster, and then runs Kubernetes until one of its programs exits."""
import itertools
import os
import time
from urllib.parse import urlsplit

import addons
import api
import authority
import bootstrap
import control_plane
import etcd
import node
import programs
import settings
import supervisor

PROMOTION_SECONDS = 15
TICKS = itertools.count()


def tick(processes):
    """Waits for a second. As in K3s, the failure of any component ends the whole server."""
    if next(TICKS) % PROMOTION_SECONDS == 0:
        etcd.promote()
    time.sleep(1)
    for process in processes:
        if process.poll() is not None:
            bootstrap.fatal(f"{os.path.basename(process.args[0])} exited with status {process.returncode}")


def retry(processes, action):
    """Repeats an action until it raises no `OSError`."""
    while True:
        try:
            return action()
        except OSError as error:
            print(f"Waiting to retry: {error}", flush=True)
            tick(processes)


def start_etcd(config):
    url = os.environ.get("K3S_URL")
    is_new = not os.path.isdir(f"{etcd.DB}/member")
    if is_new and url:
        bootstrap.download(url, config["ca-hash"], config["token"])
    elif is_new:
        authority.found()
    authority.issue(config["node-name"], [config["node-ip"], api.ADDRESS, settings.service_address(config, 1),
                                          *config["tls-san"]])
    member = urlsplit(url).hostname if is_new and url else None
    return etcd.start(config["node-name"], config["node-ip"], member, config.get("etcd-arg", []))


def run():
    config = settings.read()
    config["ca-hash"], config["token"] = settings.split_token(config)
    port = config["https-listen-port"]
    processes = [start_etcd(config)]
    retry(processes, lambda: bootstrap.reconcile(config["token"]))
    authority.kubeconfig(programs.ADMIN_KUBECONFIG, f"https://127.0.0.1:{port}", "client-admin")
    supervisor.start(port)
    processes.append(control_plane.start_api_server(config))
    client = api.Client(port)
    retry(processes, lambda: client.request("GET", "/readyz"))
    local = node.Node(config, client) if node.can_run_pods() else node.NodeWithoutKubelet(config, client)
    processes += control_plane.start_controllers(config, node.can_run_pods())
    processes += local.start()
    retry(processes, local.register)
    retry(processes, lambda: addons.deploy(config, node.can_run_pods()))
    print("k3s is up and running", flush=True)
    while True:
        retry(processes, local.reconcile)
        tick(processes)
