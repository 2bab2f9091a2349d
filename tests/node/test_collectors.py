"""Tests of the metrics collectors, with the responses of kubectl and systemctl replaced."""

import contextlib
import io
import json
import os
import ssl
import subprocess
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

from hacluster_node.collectors import kubernetes, metrics, node

Object = dict[str, Any]
TIMEOUT = metrics.CheckTimeoutError(("kubectl",), 20)


def printed_by(collect: Callable[[], None]) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.redirect_stderr(io.StringIO()):
        collect()
    return output.getvalue()


def item(kind: str, namespace: str, name: str, **status: object) -> Object:
    metadata = {"namespace": namespace, "name": name, "labels": {}}
    return {"kind": kind, "metadata": metadata, "spec": {"nodeName": "n1"}, "status": status}


def ready(is_ready: bool) -> list[Object]:
    return [{"type": "Ready", "status": str(is_ready)}]


def kubernetes_metrics(*responses: object) -> str:
    texts = [json.dumps(response) if isinstance(response, dict) else response for response in responses]
    with mock.patch.object(kubernetes, "kubectl", side_effect=texts), mock.patch.dict(os.environ, NODE="n2"):
        return printed_by(kubernetes.main)


class Timeouts(unittest.TestCase):
    @mock.patch("sys.argv", ["/etc/collectors.py"])
    def test_a_timeout_replaces_the_result(self) -> None:
        def collect() -> None:
            for command in (["sleep", "9"], ["sh", "-c", "trap '' TERM; sleep 9"], ["false"]):
                with metrics.check(command[0]):
                    metrics.emit("up", bool(metrics.output_of(*command, timeout=1)))

        self.assertEqual(
            printed_by(collect).splitlines(),
            [
                'hacluster_check_timeout_seconds{collector="collectors",check="sleep"} 1.0',
                'hacluster_check_timeout_seconds{collector="collectors",check="sh"} 1.0',
                "up{} 0.0",
            ],
        )

    def test_a_slow_api_is_down_only_if_it_is_not_ready(self) -> None:
        self.assertNotIn("api_up", kubernetes_metrics(TIMEOUT, "ok"))
        self.assertNotIn("api_up", kubernetes_metrics(TIMEOUT, TIMEOUT))
        self.assertIn("hacluster_kubernetes_api_up{} 0.0", kubernetes_metrics(TIMEOUT, ""))


class Kubernetes(unittest.TestCase):
    def test_daemon_sets_count_their_pods(self) -> None:
        text = kubernetes_metrics({"items": [item("DaemonSet", "a", "b", desiredNumberScheduled=3)]})
        self.assertIn('replicas_missing{kind="DaemonSet",namespace="a",name="b"} 3.0', text)
        self.assertIn('replicas_available{kind="DaemonSet",namespace="a",name="b"} 0.0', text)

    def test_only_a_ready_speaker_on_a_ready_node_announces(self) -> None:
        status = {"status": {"node": "n1", "serviceName": "traefik", "serviceNamespace": "ingress"}}
        for is_node_ready, is_speaker_ready, statuses, expected in [
            (True, True, [status], 1),
            (True, True, [], 0),
            (True, False, [status], 0),
            (False, True, [status], 0),
        ]:
            items = [
                item("Node", "", "n1", conditions=ready(is_node_ready)),
                item("Pod", "metallb-system", "speaker-a", conditions=ready(is_speaker_ready)),
                item("Deployment", "ingress", "traefik"),
            ]
            text = kubernetes_metrics({"items": items}, {"items": statuses})
            self.assertIn(f"ingress_announcers{{}} {expected}.0", text)

    def test_a_server_exports_the_usage_of_its_own_pods(self) -> None:
        sampled = {
            "podRef": {"namespace": "shop", "name": "web"},
            "cpu": {"time": "1970-01-01T00:01:00Z", "usageCoreNanoSeconds": 2_500_000_000},
            "memory": {"workingSetBytes": 4096},
        }
        nodes = [item("Node", "", name, conditions=ready(True)) for name in ("n1", "n2")]
        text = kubernetes_metrics({"items": nodes}, {"pods": [sampled, {"podRef": {"namespace": "a", "name": "new"}}]})
        self.assertEqual(
            [line for line in text.splitlines() if "_container_" in line],
            [
                'hacluster_container_memory_bytes{name="shop/web",pod_node="n2"} 4096.0',
                'hacluster_container_cpu_seconds_total{name="shop/web",pod_node="n2"} 2.5',
                'hacluster_container_sample_timestamp_seconds{name="shop/web",pod_node="n2"} 60.0',
            ],
        )

    def test_the_expiry_of_the_certificate_is_exported(self) -> None:
        items = [item("Deployment", "ingress", "traefik"), item("Deployment", "cert-manager", "cert-manager")]
        text = kubernetes_metrics({"items": items}, {"status": {"notAfter": "1970-01-02T00:00:00Z"}})
        self.assertIn("certificate_expiry_timestamp_seconds{} 86400.0", text)


class Jobs(unittest.TestCase):
    def test_a_job_has_no_result_while_it_runs_or_after_a_boot(self) -> None:
        timer = {"Id": "a.timer", "ActiveState": "active", "Triggers": "a.service"}
        for state, ended_at, expected in [("activating", "7", 1), ("inactive", "0", 1), ("inactive", "7", 0)]:
            job = {"Id": "a", "ActiveState": state, "Result": "success", "InactiveEnterTimestampMonotonic": ended_at}
            with mock.patch.object(node, "show", side_effect=[[timer], [job]]):
                self.assertIn(f'unfinished{{unit="a"}} {expected}.0', printed_by(lambda: node.emit_units(["a.timer"])))


class Certificates(unittest.TestCase):
    def test_the_expiry_of_the_first_certificate_is_the_one_that_openssl_reads(self) -> None:
        issue = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a", "-keyout", "-", "-days"]
        # A date after 2049 has another encoding.
        pems = [subprocess.run([*issue, days], capture_output=True, check=True).stdout for days in ("3", "20000")]
        for chain in (pems[0] + pems[1], pems[1] + pems[0]):
            end = subprocess.check_output(["openssl", "x509", "-noout", "-enddate"], input=chain).decode()
            self.assertEqual(node.expiry_of(chain), ssl.cert_time_to_seconds(end.strip().removeprefix("notAfter=")))
        for damaged in (b"", b"text", b"-----BEGIN CERTIFICATE-----\nA"):
            self.assertIsNone(node.expiry_of(damaged))
