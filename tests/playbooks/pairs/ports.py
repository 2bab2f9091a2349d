"""Checks that no two listeners of a node have the same port."""

from collections import defaultdict

from network import find, text_of


def check(cluster, counts):
    """Each port has one declaration and one owner. hacluster compares only declared ports, so all must be declared."""
    for node in cluster.nodes:
        declared, owners = defaultdict(list), defaultdict(set)
        for port in node.ports:
            if port["protocol"] != "vrrp":
                declared[port["protocol"], port["number"]].append(port["name"])
        for resource in node.resources:
            for entry, _, port in find("listener", resource.label, text_of(resource), cluster, counts):
                owners[entry.get("protocol", "tcp"), port].add(resource.playbook)
        counts["listeners"] += len(owners)
        for (protocol, port), names in [*declared.items(), *owners.items()]:
            if len(names) > 1:
                yield node, f"{' and '.join(sorted(names))} both listen on {port}/{protocol}"
            if (protocol, port) not in declared:
                yield node, f"{' and '.join(sorted(names))} listens on {port}/{protocol}, which is not declared"
