"""The probe of the console's graphs, which queries this node's Prometheus."""

import json
import math
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from hacluster_node.common import Failure, exit_on
from hacluster_node.recorder.store import Json

from .prometheus import query_range
from .response import respond

POINTS = 120
# The services of the edge and of the Kubernetes ingress. The groups hold the name.
SERVICE = "(?:app|route)-([a-z0-9-]+)(?:_unchecked)?(?:@file)?|(.*)-[^-]+@kubernetes"
# The characters of the suffixes that Kubernetes appends to the names of pods.
GENERATED = "[bcdfghj-np-tv-xz24-9]"
ONLY_NAMED = "unless on (name) vector(0)"
MIB = 1 << 20


def by(label: str, expression: str, aggregate: str = "sum") -> str:
    return f'{aggregate} by (name) (label_replace({expression}, "name", "$1", "{label}", "(.*)"))'


def by_application(label: str, expression: str, aggregate: str = "sum") -> str:
    named = f'label_replace({expression}, "name", "$1$2", "{label}", "{SERVICE}")'
    return f"({aggregate} by (name) ({named}) {ONLY_NAMED})"


def by_container(expression: str) -> str:
    """Continues a line across releases, which change a container's colour and a pod's suffix."""
    for target, replacement, source, pattern in (
        ("line", "$1", "name", "(.*)"),
        ("line", "$1$2", "name", "app-(.*)[.](?:blue|green)(-[0-9]+)?"),
        ("line", "$1", "name", f"(.*/.*?)(?:-{GENERATED}{{6,10}})?-{GENERATED}{{5}}"),
        ("node", "$1", "pod_node", "(.+)"),
    ):
        expression = f'label_replace({expression}, "{target}", "{replacement}", "{source}", "{pattern}")'
    return f"max by (line, node) ({expression})"


def queries(window: int) -> list[tuple[str, str, str]]:
    """Returns the title, the unit and the query of each graph."""

    def rate(selector: str, seconds: int = window) -> str:
        return f"rate({selector}[{seconds}s])"

    def traefik(metric: str, labels: str = "") -> str:
        return by_application("service", rate(f"traefik_service_{metric}{{{labels}}}"))

    def haproxy(labels: str = "") -> str:
        return by_application("proxy", rate(f'haproxy_backend_http_responses_total{{job="edge", {labels}}}'))

    def peak(selector: str) -> str:
        return f"max_over_time({selector}[{window}s])"

    requests = f"({traefik('requests_total')} or {haproxy()})"
    errors = [traefik("requests_total", 'code=~"5.."'), haproxy('code="5xx"'), f"0 * {requests}"]
    seconds, count = (traefik(f"request_duration_seconds_{part}", 'protocol="http"') for part in ("sum", "count"))
    average = by_application("proxy", 'haproxy_backend_response_time_average_seconds{job="edge"}', "max")
    cpu, clock = (
        rate(f"hacluster_container_{metric}", max(window, 150))
        for metric in ("cpu_seconds_total", "sample_timestamp_seconds")
    )
    databases = 'job="postgres", datname!~"template[01]"'
    transactions = " + ".join(rate(f"pg_stat_database_xact_{end}{{{databases}}}") for end in ("commit", "rollback"))
    lag = peak('pg_stat_replication_pg_wal_lsn_diff{job="postgres"}')
    idle = rate('node_cpu_seconds_total{mode="idle"}')
    return [
        ("Requests", "/s", requests),
        ("Errors (5xx)", "/s", " or ".join(errors)),
        ("Mean latency", "ms", f"1000 * (({seconds}) / ({count}) or ({average}) and {requests} > 0)"),
        ("Container memory", "MiB", f"{by_container(peak('hacluster_container_memory_bytes'))} / {MIB}"),
        ("Container CPU", "% of a core", f"100 * {by_container(f'{cpu} / {clock}')}"),
        ("Node memory", "%", by("node", "100 - 100 * node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes")),
        ("Node CPU", "%", f"clamp_min(100 - 100 * {by('node', idle, 'avg')}, 0)"),
        ("Transactions", "/s", f"{by('datname', transactions)} {ONLY_NAMED}"),
        ("Connections", "", by("node", 'pg_stat_database_numbackends{job="postgres"}')),
        ("Replication lag", "KiB", f"{by('application_name', lag, 'max')} / 1024"),
    ]


def main(fields: Json) -> None:
    step = max(round(fields["seconds"] / POINTS / 15), 1) * 15
    since = (time.time() - fields["seconds"]) // step * step

    def graph(definition: tuple[str, str, str]) -> Json:
        title, unit, query = definition
        series = {
            " on ".join(name for _, name in sorted(one["metric"].items())): [
                [round((at - since) / step), float(f"{float(value):.4g}")]
                for at, value in one["values"]
                if math.isfinite(float(value))
            ]
            for one in query_range(query, since, step)
        }
        return {"title": title, "unit": unit, "series": {name: points for name, points in series.items() if points}}

    with exit_on(Failure), ThreadPoolExecutor(4) as pool:
        graphs = list(pool.map(graph, queries(max(step, 60))))
    respond({"since": since, "until": time.time(), "step": step, "graphs": graphs})


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
