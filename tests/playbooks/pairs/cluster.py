"""The description of a rendered cluster, as rendering.rs writes it."""

import json
import tomllib
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

HERE = Path(__file__).parent


def read_table(name):
    return tomllib.loads((HERE / name).read_text())


@dataclass
class Resource:
    kind: str
    name: str
    playbook: str
    # The nodes that may run a step of the whole cluster. Any other step has one node.
    candidates: list
    paths: list
    fields: dict
    text: str | None
    lint: list

    @property
    def label(self):
        """The path of a file, or else KIND:NAME."""
        return self.name if self.kind == "file" else f"{self.kind}:{self.name}"

    def matches(self, patterns):
        return any(fnmatchcase(self.label, pattern) for pattern in patterns)


class Node:
    def __init__(self, description):
        self.name, self.address = description["name"], description["address"]
        self.roles, self.ports = description["roles"], description["ports"]
        resources = (Resource(**resource) for resource in description["resources"])
        self.resources = [resource for resource in resources if not resource.fields.get("absent")]
        self.files = {resource.name: resource for resource in self.of_kind("file")}

    def of_kind(self, kind):
        return [resource for resource in self.resources if resource.kind == kind]

    def port(self, protocol, number):
        return next((port for port in self.ports if (port["protocol"], port["number"]) == (protocol, number)), None)


class Cluster:
    def __init__(self, directory):
        description = json.loads((directory / "cluster.json").read_text())
        self.directory, self.system = directory, description["system"]
        self.variables, self.stores = description["variables"], description["stores"]
        self.warnings = description["warnings"]
        self.certificate, self.key = description["certificate"], description["key"]
        self.nodes = [Node(node) for node in description["nodes"]]
        # TrueNAS and Proxmox have no declared ports, but hacluster logs in to them.
        for node, host in zip(self.nodes, self.variables["hosts"], strict=True):
            if not node.ports:
                node.ports = [{"name": "ssh", "number": host["ssh_port"], "protocol": "tcp", "clients": []}]
        self.other_region = [Node(node) for node in description["other_region"] or []]

    def with_role(self, role):
        return [node for node in self.nodes if role in node.roles]
