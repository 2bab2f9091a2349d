"""A stand-in for flannel: a bridge on each node and direct routes between nodes, without VXLAN."""

import functools
import json
import subprocess
from pathlib import Path

CNI_DIRECTORY = "/var/lib/rancher/k3s/agent/etc/cni/net.d"


def configure(config, nodes):
    for node in nodes:
        subnet = node["spec"].get("podCIDR")
        addresses = [entry["address"] for entry in node["status"].get("addresses", []) if entry["type"] == "InternalIP"]
        if subnet and node["metadata"]["name"] == config["node-name"]:
            configure_bridge(subnet, config["cluster-cidr"])
        elif subnet and addresses:
            add_route(subnet, addresses[0])


@functools.cache
def add_route(subnet, gateway):
    subprocess.run(["ip", "route", "replace", subnet, "via", gateway, "proto", "static"], check=True)


@functools.cache
def configure_bridge(subnet, cluster_cidr):
    # After a restore, this subnet may have been another node's. Flannel's routes disappear with
    # flannel.1, whereas a direct route would stay and take precedence over the bridge.
    subprocess.run(["ip", "route", "flush", subnet, "proto", "static"], check=True)
    for setting in ("ipv4/ip_forward", "bridge/bridge-nf-call-iptables"):
        Path("/proc/sys/net", setting).write_text("1")
    rule = ["POSTROUTING", "-s", subnet, "!", "-d", cluster_cidr, "-m", "comment", "--comment", "flanneld masq"]
    rule += ["-j", "MASQUERADE"]
    if subprocess.run(["iptables", "-t", "nat", "-C", *rule], check=False, capture_output=True).returncode != 0:
        subprocess.run(["iptables", "-t", "nat", "-A", *rule], check=True)
    # The leases are kept in /run, so that a reboot releases them.
    ipam = {"type": "host-local", "subnet": subnet, "dataDir": "/run/k3s/leases"}
    bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True, "ipam": ipam}
    network = {"name": "cbr0", "cniVersion": "1.0.0", "plugins": [bridge]}
    Path(CNI_DIRECTORY, "10-flannel.conflist").write_text(json.dumps(network))
