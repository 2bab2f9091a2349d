"""Checks that each path on a node has one owner."""

import re
from collections import defaultdict
from itertools import permutations

UNIT_DIRECTORIES = {"Runtime": "/run", "State": "/var/lib", "Cache": "/var/cache", "Logs": "/var/log"}
FILE_KINDS = ("file", "block", "link", "download", "certificate")


def is_inside(path, directory):
    return f"{path}/".startswith(f"{directory}/")


def check(cluster, counts):
    for node in cluster.nodes:
        faults = [*resource_faults(node, counts), *unit_faults(node), *store_faults(cluster, node)]
        yield from ((node, fault) for fault in faults)


def resource_faults(node, counts):
    owners = defaultdict(list)
    for resource in node.resources:
        if resource.kind in (*FILE_KINDS, "directory"):
            for path in resource.paths:
                owners[path].append(resource)
    counts["paths"] += len(owners)
    for path, resources in owners.items():
        if len(resources) > 1:
            yield f"{path} belongs to {' and '.join(f'a {one.kind} of {one.playbook}' for one in resources)}"
        parent = path
        while parent := parent.rpartition("/")[0]:
            if any(one.kind in FILE_KINDS for one in owners.get(parent, [])):
                yield f"{path} is below the file {parent}"


def unit_faults(node):
    """systemd changes the owner of these directories when a unit starts, and deletes runtime directories."""
    owners = defaultdict(set)
    for path, file in node.files.items():
        if path.startswith("/etc/systemd/system/"):
            for kind, names in re.findall(rf"(?m)^({'|'.join(UNIT_DIRECTORIES)})Directory=(.*)", file.text):
                for name in names.split():
                    owners[f"{UNIT_DIRECTORIES[kind]}/{name}"].add(file.playbook)
    for directory, playbooks in owners.items():
        if len(playbooks) > 1:
            yield f"{directory} belongs to units of {' and '.join(sorted(playbooks))}"


def store_faults(cluster, node):
    """A store may be inside another only if one of them is declared as shared."""
    stores = [store for store in cluster.stores if store["node"] == node.name]
    for inner, outer in permutations(stores, 2):
        if not inner["declared"]["shared"] and not outer["declared"]["shared"]:
            for path in inner["paths"]:
                if any(is_inside(path, directory) for directory in outer["paths"]):
                    yield f"{path} is data of both {inner['name']} and {outer['name']}"
