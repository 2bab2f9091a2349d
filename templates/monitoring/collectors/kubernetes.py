#!/usr/bin/python3 -B
"""Managed by hacluster. Prints the state of Kubernetes objects, and the metrics of the ingress and tunnel pods.

NODE is the name of this node.
"""

import json
import os
import re
from typing import Any

from metrics import emit, output_of

Object = dict[str, Any]
# The metrics port of the pods in each namespace, and the metrics to keep.
POD_METRICS = {
    "ingress": (9000, "traefik_(service_request|entrypoint_requests_total|open_connections)"),
    "cloudflare": (2000, "cloudflared_tunnel_(ha_connections|total_requests|request_errors)"),
}


def kubectl(*arguments: str, timeout: int = 20) -> str:
    return output_of("/usr/local/bin/kubectl", "--cache-dir=/run/k3s/kubectl-cache", *arguments, timeout=timeout)


def is_ready(item: Object) -> bool:
    conditions = item["status"].get("conditions", [])
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def emit_object(item: Object) -> None:
    kind, name, status = item["kind"], item["metadata"]["name"], item.get("status", {})
    labels = {"namespace": item["metadata"].get("namespace", ""), "name": name}
    if kind == "Node":
        emit("hacluster_kubernetes_node_ready", is_ready(item), name=name)
    elif kind == "Pod":
        restarts = sum(container["restartCount"] for container in status.get("containerStatuses", []))
        emit("hacluster_kubernetes_pod_restarts_total", restarts, **labels)
    elif kind in ("Deployment", "StatefulSet"):
        missing = item["spec"]["replicas"] - status.get("availableReplicas", 0)
        emit("hacluster_kubernetes_replicas_missing", max(missing, 0), kind=kind, **labels)
    else:
        is_unhealthy = status.get("phase") in ("Failed", "Lost", "Pending")
        emit("hacluster_kubernetes_volume_unhealthy", is_unhealthy, kind=kind, **labels)


def own_nodes(items: list[Object]) -> set[str]:
    """Returns the nodes whose pods this server scrapes: itself, and the agents if it is the first ready server."""
    nodes = [item for item in items if item["kind"] == "Node"]
    servers = [node for node in nodes if "node-role.kubernetes.io/control-plane" in node["metadata"]["labels"]]
    agents = {node["metadata"]["name"] for node in nodes if node not in servers}
    first = min((server["metadata"]["name"] for server in servers if is_ready(server)), default=None)
    return {os.environ["NODE"]} | (agents if first == os.environ["NODE"] else set())


def emit_pod_metrics(pod: Object) -> None:
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    port, wanted = POD_METRICS[namespace]
    text = kubectl("get", "--raw", f"/api/v1/namespaces/{namespace}/pods/{name}:{port}/proxy/metrics", timeout=5)
    for line in text.splitlines():
        sample = re.fullmatch(r"(\w+)(?:\{(.*)\})? (\S+)", line)
        if sample and re.match(wanted, line):
            print(sample[1] + "{" + f'pod="{name}",{sample[2] or ""}' + "}", sample[3])


def main() -> None:
    text = kubectl("get", "nodes,pods,deployments,statefulsets,pv,pvc", "--all-namespaces", "--output=json")
    emit("hacluster_kubernetes_api_up", bool(text))
    items = json.loads(text)["items"] if text else []
    nodes = own_nodes(items)
    for item in items:
        emit_object(item)
        is_scraped = item["kind"] == "Pod" and item["metadata"]["namespace"] in POD_METRICS
        if is_scraped and is_ready(item) and item["spec"]["nodeName"] in nodes:
            emit_pod_metrics(item)


if __name__ == "__main__":
    main()
