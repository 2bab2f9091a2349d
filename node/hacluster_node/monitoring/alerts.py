"""Queries this node's Alertmanager and Prometheus, and prints JSON.

hacluster-alerts list             the firing alerts and the active silences
hacluster-alerts test             sends a test notification, and reports the result of each receiver
hacluster-alerts silence REQUEST  creates a silence from a JSON object
hacluster-alerts unsilence ID     ends a silence
hacluster-alerts sent SECONDS     the first notification of an alert that began in the last SECONDS
hacluster-alerts targets          the targets that Prometheus cannot scrape, with their errors
hacluster-alerts probe URL        repeats the probe of a URL, and prints its log
"""

import json
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any

DIRECTORY = Path("/etc/hacluster-monitoring")
TEST_TIMEOUT = 60
Object = dict[str, Any]


def request(service: str, path: str, *options: str) -> str:
    port = json.loads((DIRECTORY / "client.json").read_text())[service]
    command = ["curl", "-q", "-K", str(DIRECTORY / "client.curl"), *options, f"https://127.0.0.1:{port}{path}"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"{service} does not respond: {result.stderr.strip()}")
    return result.stdout


def api(path: str, body: object = None) -> Any:
    options = [] if body is None else ["--json", json.dumps(body)]
    return json.loads(request("alertmanager", f"/api/v2/{path}", *options) or "null")


def timestamp(offset: float = 0) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + offset))


def whole_seconds(text: str) -> str:
    return re.sub(r"\.\d+", "", text)


def describe_silence(silence: Object) -> Object:
    return {
        "id": silence["id"],
        "matchers": ", ".join(f"{matcher['name']}={matcher['value']}" for matcher in silence["matchers"]),
        "until": whole_seconds(silence["endsAt"]),
        "created_by": silence["createdBy"],
        "comment": silence["comment"],
    }


def active_silences() -> list[Object]:
    return [describe_silence(silence) for silence in api("silences") if silence["status"]["state"] == "active"]


def list_alerts() -> Object:
    alerts = [
        {
            "name": alert["labels"]["alertname"],
            "severity": alert["labels"].get("severity", "warning"),
            "node": alert["labels"].get("node"),
            "since": whole_seconds(alert["startsAt"]),
            "summary": alert["annotations"].get("summary", ""),
            "command": alert["annotations"].get("command", ""),
            "is_silenced": bool(alert["status"]["silencedBy"]),
        }
        for alert in sorted(api("alerts"), key=lambda alert: alert["startsAt"])
        if alert["labels"].get("severity") not in ("heartbeat", "test")
    ]
    return {"alerts": alerts, "silences": active_silences()}


def create_silence(text: str) -> Object:
    wanted = json.loads(text)
    labels = [name for name in ("alertname", "node") if wanted[name]]
    silence = {
        "matchers": [{"name": name, "value": wanted[name], "isRegex": False} for name in labels],
        "startsAt": timestamp(),
        "endsAt": timestamp(60 * wanted["minutes"]),
        "createdBy": wanted["created_by"],
        "comment": wanted["comment"] or "none",
    }
    return describe_silence({**silence, "id": api("silences", silence)["silenceID"]})


def end_silence(silence_id: str) -> Object:
    for silence in active_silences():
        if silence["id"] == silence_id:
            request("alertmanager", f"/api/v2/silence/{silence_id}", "-X", "DELETE")
            return silence
    sys.exit(f"rejected: no active silence has the ID {silence_id}")


def request_counts() -> dict[str, tuple[float, float]]:
    """Returns the accepted and the failed requests of each receiver's notices."""
    pattern = r'^alertmanager_notification_requests(_failed)?_total\{.*receiver_name="(.*)/notices".*\} (\S+)$'
    samples = re.findall(pattern, request("alertmanager", "/metrics"), re.MULTILINE)
    totals = [(name, float(value)) for is_failed, name, value in samples if not is_failed]
    failures = [(name, float(value)) for is_failed, name, value in samples if is_failed]
    counts = {}
    for receiver in api("receivers"):
        name, _, kind = receiver["name"].partition("/")
        if kind == "notices":
            failed = sum(value for other, value in failures if other == name)
            counts[name] = (sum(value for other, value in totals if other == name) - failed, failed)
    return counts


def logged_error(receiver: str, since: float) -> str:
    command = ["journalctl", "-q", "-o", "cat", "-u", "hacluster-alertmanager", f"--since=@{since:.0f}"]
    log = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    lines = [line for line in log.splitlines() if re.search(f'[="]{re.escape(receiver)}/notices', line)]
    errors = re.findall(r'err="(.*)"', "\n".join(lines))
    return str(errors[-1]).replace('\\"', '"') if errors else f"no response within {TEST_TIMEOUT} s"


def send_test() -> list[Object]:
    start, before = time.time(), request_counts()
    labels = {"alertname": "Test", "severity": "test", "node": socket.gethostname(), "id": str(time.time_ns())}
    annotations = {
        "summary": "This is a test notification.",
        "impact": "Nothing is wrong. Each monitoring node sends one test.",
        "command": "hacluster alerts",
    }
    cluster = json.loads((DIRECTORY / "client.json").read_text())["cluster"]
    alert = {"labels": {**labels, "cluster": cluster}, "annotations": annotations, "endsAt": timestamp(TEST_TIMEOUT)}
    api("alerts", [alert])
    counts = before
    while time.time() < start + TEST_TIMEOUT and any(counts[name] == before[name] for name in before):
        time.sleep(1)
        counts = request_counts()
    # Alertmanager logs an error after it has counted the request.
    time.sleep(1)
    return [
        {"receiver": name, "error": None if counts[name][0] > before[name][0] else logged_error(name, start - 1)}
        for name in before
    ]


def query_samples(selector: str, seconds: int) -> list[Object]:
    response = request("prometheus", "/api/v1/query", "--data-urlencode", f"query={selector}[{seconds}s]")
    return list(json.loads(response)["data"]["result"])


def increase_times(series: Object) -> list[float]:
    """Returns the times at which a counter was first seen with a higher value, or above 0 after a reset."""
    return [at for (_, before), (at, value) in pairwise(series["values"]) if value not in (before, "0")]


def first_notification(seconds: str) -> Object | None:
    start, window = time.time() - int(seconds), int(seconds) + 30
    firing = query_samples('ALERTS{alertstate="firing", severity!="heartbeat"}', window)
    new = [(alert["values"][0][0], alert["metric"]["alertname"]) for alert in firing if alert["values"][0][0] > start]
    if not new:
        return None
    fired_at, name = min(new)
    selector = 'alertmanager_notification_requests%s_total{receiver_name!~"_.*"}'
    failed = {
        (series["metric"]["instance"], series["metric"]["receiver_name"], at)
        for series in query_samples(selector % "_failed", window)
        for at in increase_times(series)
    }
    accepted = [
        at
        for series in query_samples(selector % "", window)
        for at in increase_times(series)
        if at > fired_at and (series["metric"]["instance"], series["metric"]["receiver_name"], at) not in failed
    ]
    return {"alert": name, "seconds": min(accepted) - start} if accepted else None


def failing_targets() -> list[Object]:
    targets = json.loads(request("prometheus", "/api/v1/targets"))["data"]["activeTargets"]
    return [
        {"job": target["labels"]["job"], "instance": target["labels"]["instance"], "error": target["lastError"]}
        for target in targets
        if target["health"] != "up"
    ]


def probe_log(url: str) -> list[str]:
    module, target = ("tcp", url.removeprefix("tcp://")) if url.startswith("tcp://") else ("http", url)
    query = ["-G", "-d", f"module={module}&debug=true", "--data-urlencode", f"target={target}"]
    command = ["curl", "-qsS", "--noproxy", "*", "-H", "X-Prometheus-Scrape-Timeout-Seconds: 10"]
    output = subprocess.check_output([*command, *query, "http://127.0.0.1:19115/probe"], text=True)
    return [line.partition(" msg=")[2] for line in output.splitlines() if " msg=" in line]


COMMANDS: dict[str, Callable[..., object]] = {
    "list": list_alerts,
    "test": send_test,
    "silence": create_silence,
    "unsilence": end_silence,
    "sent": first_notification,
    "targets": failing_targets,
    "probe": probe_log,
}

if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in COMMANDS:
        sys.exit(__doc__)
    print(json.dumps(COMMANDS[sys.argv[1]](*sys.argv[2:]), indent=1 if sys.argv[1] in ("targets", "probe") else None))
