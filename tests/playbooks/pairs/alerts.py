"""Checks that the alert rules of a cluster read series that the cluster produces."""

import json
import re

from cluster import HERE

DIRECTORY = "/etc/hacluster-monitoring"


def check(cluster, counts):
    for node in cluster.with_role("monitoring"):
        rules = node.files[f"{DIRECTORY}/rules.yml"].text
        jobs = re.findall(r'job_name: "?([\w-]+)', node.files[f"{DIRECTORY}/prometheus.yml"].text)
        written = set(re.findall(r'record: "?([\w:]+)', rules)) | written_metrics(cluster)
        for name, query in re.findall(r'labels: \{alertname: "(\w+)"\}\n\s+expr: (.*)', rules):
            counts["alert rules"] += 1
            # The series after `unless` or `or` are optional.
            required = re.split(r"\b(?:unless|or)\b", json.loads(query))[0]
            for pattern in re.findall(r'\bjob=~?"([^"]+)', required):
                if not any(re.fullmatch(pattern, job) for job in jobs):
                    yield node, f"{name} cannot fire, because Prometheus has no job {pattern}"
            for metric in re.findall(r'(?<!")\bhacluster[_:][\w:]+', required):
                if metric not in written:
                    yield node, f"{name} cannot fire, because nothing writes {metric}"


def written_metrics(cluster):
    files = (file for node in cluster.nodes for file in node.files.values())
    names = set()
    for text in {file.text for file in files if file.name.startswith(f"{DIRECTORY}/collectors/")}:
        # A built-in collector is a launcher.
        for module in re.findall(r'run_module\("([\w.]+)"', text):
            text += (HERE.parents[2] / "node" / f"{module.replace('.', '/')}.py").read_text()
        names.update(f"hacluster_{word.removeprefix('hacluster_')}" for word in re.findall(r'"(\w+)"', text))
    return names
