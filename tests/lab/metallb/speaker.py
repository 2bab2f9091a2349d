"""A stand-in for the controller and speaker of MetalLB v0.16 in layer 2 mode. It runs on every node.

A service gets the address in its annotation. One live node with a ready endpoint of the service answers ARP requests
for that address, and kube-proxy forwards the traffic. A node is live if it accepts connections on MetalLB's membership
port. Address pools are not evaluated."""

import contextlib
import hashlib
import socket
import struct
import sys
import threading
import time

# The K3s stand-in is a zip archive, from which Python can import its API client.
sys.path.insert(0, "/usr/local/bin/k3s")
import api
import settings

INTERFACE = "host0"
MEMBERSHIP_PORT = 7946
ANNOTATION = "metallb.io/loadBalancerIPs"
STATUS_PATH = "/apis/metallb.io/v1beta1/namespaces/metallb-system/servicel2statuses"
ARP_ETHERTYPE, ARP_REQUEST, ARP_REPLY = 0x0806, 1, 2
BROADCAST = b"\xff" * 6


class ArpResponder:
    def __init__(self):
        self.addresses = set()
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
        self.socket.bind((INTERFACE, ARP_ETHERTYPE))
        self.mac = self.socket.getsockname()[4]

    def send(self, operation, address, target_mac, target_ip):
        header = struct.pack("!HHBBH", 1, 0x0800, 6, 4, operation)
        packet = header + self.mac + socket.inet_aton(address) + target_mac + target_ip
        self.socket.sendto(packet, (INTERFACE, ARP_ETHERTYPE, 0, 0, target_mac))

    def announce(self, addresses):
        if addresses != self.addresses:
            print(f"announcing {sorted(addresses)}", flush=True)
        self.addresses = addresses
        for address in addresses:
            self.send(ARP_REQUEST, address, BROADCAST, socket.inet_aton(address))

    def serve(self):
        while True:
            operation, mac, sender, target = struct.unpack_from("!6xH6s4s6x4s", self.socket.recv(64))
            if operation == ARP_REQUEST and sender != target and socket.inet_ntoa(target) in self.addresses:
                self.send(ARP_REPLY, socket.inet_ntoa(target), mac, sender)


def accept_peers():
    with socket.create_server(("0.0.0.0", MEMBERSHIP_PORT)) as server:
        while True:
            server.accept()[0].close()


def is_live(node):
    with contextlib.suppress(OSError), socket.create_connection((node, MEMBERSHIP_PORT), timeout=2):
        return True
    return False


def elect(client, service, address):
    """Returns the node that announces the service. Every node computes the same result."""
    selector = f"labelSelector=kubernetes.io/service-name={service['name']}&resourceVersion=0"
    slices = client.items(f"/apis/discovery.k8s.io/v1/namespaces/{service['namespace']}/endpointslices?{selector}")
    endpoints = [endpoint for entry in slices for endpoint in entry.get("endpoints") or []]
    nodes = {endpoint["nodeName"] for endpoint in endpoints if endpoint["conditions"].get("ready")}
    ranked = sorted(nodes, key=lambda node: hashlib.sha256(f"{node}#{address}".encode()).digest())
    return next(filter(is_live, ranked), None)


def publish(client, service, address, node):
    """Writes the service's address and its announcer to the API."""
    name, namespace = service["name"], service["namespace"]
    ingress = {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}
    client.patch(f"/api/v1/namespaces/{namespace}/services/{name}/status", ingress)
    status = {
        "apiVersion": "metallb.io/v1beta1",
        "kind": "ServiceL2Status",
        "metadata": {"name": f"{namespace}-{name}"},
        "status": {"node": node, "serviceName": name, "serviceNamespace": namespace},
    }
    client.apply(f"{STATUS_PATH}/{namespace}-{name}", status)


def reconcile(client, responder, node):
    services = [service["metadata"] for service in client.items("/api/v1/services?resourceVersion=0")]
    requested = {
        entry["annotations"][ANNOTATION]: entry for entry in services if ANNOTATION in entry.get("annotations", {})
    }
    local = {address for address, service in requested.items() if elect(client, service, address) == node}
    responder.announce(local)
    for address in local:
        publish(client, requested[address], address, node)


def main():
    config = settings.read()
    client, responder = api.Client(config["https-listen-port"]), ArpResponder()
    for task in (responder.serve, accept_peers):
        threading.Thread(target=task, daemon=True).start()
    while True:
        try:
            reconcile(client, responder, config["node-name"])
        except OSError as error:
            print(f"cannot update the announcements: {error}", flush=True)
        time.sleep(2)


main()
