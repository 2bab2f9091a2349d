"""The probe of `forecast`: the gauges with their history, and the expiry dates of certificates and keys."""

import json
import platform
import ssl
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from hacluster_node.common import execute
from hacluster_node.recorder import gauges as recorder_gauges
from hacluster_node.recorder import store
from hacluster_node.recorder.sql import servers
from hacluster_node.recorder.store import Json

from .openpgp import keyring_expiry
from .prometheus import query_range
from .response import errors, respond, source

LEDGER = Path("/var/lib/hacluster/ledger.json")
K3S_CERTIFICATES = ["server/tls/serving-kube-apiserver.crt", "agent/client-kubelet.crt"]
DISK_USAGE = "max by (node, mountpoint) (node_filesystem_size_bytes - node_filesystem_free_bytes)"


def certificates() -> Iterator[Json]:
    resources = json.JSONDecoder().raw_decode(LEDGER.read_text())[0]["resources"]
    entries = [name.partition("/")[2].partition(":")[::2] for name in resources]
    kinds = {"certificate": "certificate", "file": "provided_certificate"}
    paths = {path: kinds[kind] for kind, path in entries if kind in kinds and path.endswith((".crt", ".pem"))}
    paths |= {f"/var/lib/rancher/k3s/{name}": "k3s_certificate" for name in K3S_CERTIFICATES}
    authority = Path("/etc/hacluster/pki/ca.crt")
    for path, kind in paths.items():
        if not Path(path).exists():
            continue
        is_authority = authority.exists() and Path(path).read_bytes() == authority.read_bytes()
        if end := execute("openssl", "x509", "-noout", "-enddate", "-in", path).stdout.strip():
            expiry = ssl.cert_time_to_seconds(end.removeprefix("notAfter="))
            yield {"kind": "ca" if is_authority else kind, "subject": path, "time": expiry}


def repository_keys() -> Iterator[Json]:
    for path in sorted(Path("/etc/apt/keyrings").glob("*")):
        with source(str(path)):
            if path.suffix in (".gpg", ".asc") and (expiry := keyring_expiry(path.read_bytes())):
                yield {"kind": "repository_key", "subject": str(path), "time": expiry}


def gauges_with_history(ports: dict[str, int], since: float) -> list[Json]:
    measured, now = recorder_gauges.measure(servers(ports), errors), time.time()
    gauges: dict[str, Json] = {recorder_gauges.series_name(gauge): gauge | {"history": []} for gauge in measured}
    for sample in store.read(store.SAMPLES / "gauges", since):
        for name in gauges.keys() & sample["values"].keys():
            history = gauges[name]["history"]
            # Older samples are thinned out, which limits the size of the response.
            if not history or sample["time"] - history[-1][0] > (now - sample["time"]) / 50:
                history.append((round(sample["time"], 1), sample["values"][name]))
    for gauge in gauges.values():
        gauge["history"].append((now, gauge["value"]))
    return list(gauges.values())


def main(fields: Json) -> None:
    since, release = time.time() - fields["seconds"], platform.freedesktop_os_release()
    expiries, monitored = list(repository_keys()), []
    with source("certificates"):
        expiries.extend(certificates())
    with source("Prometheus"):
        for series in query_range(DISK_USAGE, since, 3600) if fields["has_prometheus"] else []:
            monitored.append(series["metric"] | {"history": [(at, float(value)) for at, value in series["values"]]})
    system = f"{release['ID'].title()} {release.get('VERSION_ID', '')}"
    gauges = gauges_with_history(fields["ports"], since)
    respond({"gauges": gauges, "expiries": expiries, "monitored_disks": monitored, "system": system})


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
