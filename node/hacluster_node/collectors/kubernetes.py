"""Prints the state of Kubernetes objects, the memory and CPU time of pods, and the metrics of the ingress and tunnel.

NODE is the name of this node.
"""

import json
import os
import re
from datetime import datetime
from typing import Any

from .metrics import CheckTimeoutError, check, emit, output_of

Object = dict[str, Any]
# The metrics port of the pods in each namespace, and the metrics to keep.
POD_METRICS = {
    "ingress": (9000, "traefik_(service_request|entrypoint_requests_total|open_connections)"),
    "cloudflare": (2000, "cloudflared_tunnel_(ha_connections|total_requests|request_errors)"),
}
ANNOUNCERS = "/apis/metallb.io/v1beta1/namespaces/metallb-system/servicel2statuses"
CERTIFICATE = "/apis/cert-manager.io/v1/namespaces/ingress/certificates/ingress"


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
        emit("hacluster_kubernetes_pod_info", 1, pod_node=item["spec"].get("nodeName", ""), **labels)
    elif kind in ("Deployment", "StatefulSet", "DaemonSet"):
        wanted = item["spec"].get("replicas", status.get("desiredNumberScheduled", 0))
        available = status.get("availableReplicas", status.get("numberAvailable", 0))
        emit("hacluster_kubernetes_replicas_missing", max(wanted - available, 0), kind=kind, **labels)
        emit("hacluster_kubernetes_replicas_available", available, kind=kind, **labels)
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


def emit_usage(node: str) -> None:
    """Prints the memory and the CPU time of a node's pods, under the names of the metrics of Docker containers."""
    summary = kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy/stats/summary?only_cpu_and_memory=true", timeout=5)
    for pod in json.loads(summary or "{}").get("pods") or []:
        labels = {"name": "{namespace}/{name}".format_map(pod["podRef"]), "pod_node": node}
        # A new pod has no sample yet.
        if used := pod.get("memory", {}).get("workingSetBytes"):
            emit("hacluster_container_memory_bytes", used, **labels)
        if nanoseconds := pod.get("cpu", {}).get("usageCoreNanoSeconds"):
            emit("hacluster_container_cpu_seconds_total", nanoseconds / 1e9, **labels)
            sampled_at = datetime.fromisoformat(pod["cpu"]["time"]).timestamp()
            emit("hacluster_container_sample_timestamp_seconds", sampled_at, **labels)


def emit_announcers(items: list[Object]) -> None:
    """Counts the nodes that announce the ingress VIP. MetalLB's status outlives a dead node or speaker."""
    text = kubectl("get", "--raw", ANNOUNCERS, timeout=5)
    if not text:
        return
    statuses = [item.get("status", {}) for item in json.loads(text)["items"]]
    nodes = {s["node"] for s in statuses if (s.get("serviceNamespace"), s.get("serviceName")) == ("ingress", "traefik")}
    for item in items:
        metadata = item["metadata"]
        if item["kind"] == "Node" and not is_ready(item):
            nodes.discard(metadata["name"])
        is_speaker = metadata.get("namespace") == "metallb-system" and metadata["name"].startswith("speaker-")
        if item["kind"] == "Pod" and is_speaker and not is_ready(item):
            nodes.discard(item["spec"].get("nodeName"))
    emit("hacluster_kubernetes_ingress_announcers", len(nodes))


def emit_certificate() -> None:
    certificate = json.loads(kubectl("get", "--raw", CERTIFICATE, timeout=5) or "{}")
    if end := certificate.get("status", {}).get("notAfter"):
        expires_at = datetime.fromisoformat(end).timestamp()
        emit("hacluster_kubernetes_ingress_certificate_expiry_timestamp_seconds", expires_at)


def list_objects() -> str:
    """Returns the objects as JSON, or an empty string if the API is down."""
    kinds = "nodes,pods,deployments,statefulsets,daemonsets,pv,pvc"
    try:
        return kubectl("get", kinds, "--all-namespaces", "--output=json")
    except CheckTimeoutError:
        # Without etcd, requests for objects hang, but the readiness check fails.
        if kubectl("get", "--raw", "/readyz", timeout=10):
            raise
        return ""


def main() -> None:
    items: list[Object] = []
    with check("Kubernetes API"):
        text = list_objects()
        emit("hacluster_kubernetes_api_up", bool(text))
        items = json.loads(text)["items"] if text else []
    nodes = own_nodes(items)
    for item in items:
        emit_object(item)
        if item["kind"] == "Node" and is_ready(item) and (name := item["metadata"]["name"]) in nodes:
            with check(f"usage of {name}"):
                emit_usage(name)
        is_scraped = item["kind"] == "Pod" and item["metadata"]["namespace"] in POD_METRICS
        if is_scraped and is_ready(item) and item["spec"]["nodeName"] in nodes:
            with check(f"metrics of {item['metadata']['name']}"):
                emit_pod_metrics(item)
    # The API returns an error for the objects of a component that is not installed.
    namespaces = {item["metadata"].get("namespace") for item in items}
    with check("ingress"):
        if {"ingress", "metallb-system"} <= namespaces:
            emit_announcers(items)
        if {"ingress", "cert-manager"} <= namespaces:
            emit_certificate()


if __name__ == "__main__":
    main()
