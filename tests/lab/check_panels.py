"""Runs the query of every dashboard panel against the Prometheus of a lab node. It changes nothing.

Usage: check_panels.py NODE

Run it in the directory of the cluster's cluster.toml, with `hacluster` and `lab` in PATH. The inventory does not
need [grafana]. A panel that applies to the cluster must return data, and no two of its series may have the same
legend. For the other built-in panels, Prometheus must accept the query.
"""

import json
import re
import subprocess
import sys
import tempfile
import time
import tomllib
import urllib.parse
from pathlib import Path
from typing import Any

Json = dict[str, Any]
BUILT_IN = Path(__file__).resolve().parents[2] / "playbooks/dashboards.toml"
# The values that Grafana substitutes by default.
VARIABLES = {"$node": ".*", "$__rate_interval": "1m"}
# The panels that are empty in a healthy cluster.
MAY_BE_EMPTY = {"Overview/Alerts"}


def output_of(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout


def render_dashboards(node: str) -> list[Json]:
    inventory = Path("cluster.toml").read_text()
    grafana = tomllib.loads(inventory).get("grafana")
    with tempfile.NamedTemporaryFile("w", dir=".", suffix=".toml") as copy:
        copy.write(inventory + (f'\n[grafana]\nhosts = ["{node}"]\n' if grafana is None else ""))
        copy.flush()
        lines = output_of("hacluster", "-f", copy.name, "--json", "render", "grafana/dashboard.json.j2", "--on", node)
    return [json.loads(event["text"]) for event in map(json.loads, lines.splitlines()) if event["type"] == "rendered"]


def run_queries(node: str, targets: list[Json]) -> list[Json]:
    now, urls = int(time.time()), []
    for target in targets:
        expr = target["expr"]
        for name, value in VARIABLES.items():
            expr = expr.replace(name, value)
        path = "query?" if target["instant"] else f"query_range?start={now - 120}&end={now}&step=15&"
        urls.append(f"https://127.0.0.1:9090/api/v1/{path}query={urllib.parse.quote(expr)}")
    curl = ["curl", "-q", "-K", "/etc/hacluster-monitoring/client.curl", "--no-fail", "-m", "30", "-w", "\\n"]
    return [json.loads(line) for line in output_of("lab", "enter", node, *curl, *urls).splitlines()]


def find_error(target: Json, response: Json, *, needs_data: bool) -> str | None:
    if response["status"] != "success" or not needs_data:
        return response.get("error")
    series = [result["metric"] for result in response["data"]["result"]]
    labels = re.findall(r"\{\{(\w+)\}\}", target["legendFormat"])
    legends = [tuple(metric.get(label) for label in labels) for metric in series]
    if any(None in legend for legend in legends) or len(set(legends)) < len(legends):
        return f"the legend does not identify the series {series}"
    return None if series else "no data"


def main(node: str) -> None:
    rendered = {
        f"{dashboard['title']}/{panel['title']}": panel["targets"][0]
        for dashboard in render_dashboards(node)
        for panel in dashboard["panels"]
    }
    built_in = {
        f"{dashboard['title']}/{panel['title']}": {"expr": panel["expr"], "instant": False}
        for dashboard in tomllib.loads(BUILT_IN.read_text())["dashboard"]
        for panel in dashboard["panel"]
    }
    targets, with_data = built_in | rendered, rendered.keys() - MAY_BE_EMPTY
    responses = run_queries(node, list(targets.values()))
    failures = [
        f"{name}: {error}"
        for (name, target), response in zip(targets.items(), responses, strict=True)
        if (error := find_error(target, response, needs_data=name in with_data))
    ]
    if failures or not rendered:
        sys.exit("\n".join(failures) or "the inventory has no dashboards")
    print(f"Prometheus accepts the queries of {len(targets)} panels; the {len(with_data)} that must have data do")


if __name__ == "__main__":
    main(*sys.argv[1:])
