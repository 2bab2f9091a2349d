"""Checks rendered clusters, and prints each distinct fault once: check.py static|programs DIRECTORY..."""

import sys
from collections import Counter, defaultdict
from pathlib import Path

import alerts
import connections
import network
import packages
import paths
import ports
import programs
from cluster import Cluster

STATIC_CHECKS = (
    ports.check,
    connections.check_declared,
    connections.check_configured,
    paths.check,
    packages.check,
    alerts.check,
    programs.check_coverage,
)


def static_faults(clusters, counts):
    for cluster in clusters:
        for check in STATIC_CHECKS:
            yield from ((cluster, node, fault) for node, fault in check(cluster, counts))
        for node in cluster.nodes:
            for resource in node.resources:
                yield from ((cluster, node, f"{resource.name}: {finding}") for finding in resource.lint)
    yield from ((clusters[0], clusters[0].nodes[0], fault) for fault in network.unused_patterns(counts))


def main(group, *directories):
    clusters = [Cluster(Path(directory)) for directory in directories]
    counts, places = Counter(inventories=len(clusters)), defaultdict(list)
    for cluster, node, fault in {"static": static_faults, "programs": programs.faults}[group](clusters, counts):
        places[fault].append(f"{node.name} of {cluster.directory}/cluster.toml")
    for fault, found in sorted(places.items()):
        print(f"{fault}\n    on {found[0]}, and {len(found) - 1} more")
    print(", ".join(f"{count} {name}" for name, count in counts.items() if isinstance(name, str)))
    return 1 if places else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
