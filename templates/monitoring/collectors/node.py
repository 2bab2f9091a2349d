#!/usr/bin/python3 -B
"""Managed by hacluster. Prints the state of the units and certificates in this node's ledger."""

import json
import ssl
from pathlib import Path

from metrics import emit, output_of

LEDGER = Path("/var/lib/hacluster/ledger.json")
K3S_CERTIFICATES = ["server/tls/serving-kube-apiserver.crt", "agent/client-kubelet.crt"]


def show(units: list[str]) -> list[dict[str, str]]:
    text = output_of("systemctl", "show", "-p", "Id,ActiveState,Result,Triggers", "--", *units) if units else ""
    return [dict(line.split("=", 1) for line in block.splitlines()) for block in text.split("\n\n") if block]


def emit_units(names: list[str]) -> None:
    units = show(names)
    for unit in units:
        emit("hacluster_unit_active", unit["ActiveState"] in ("active", "reloading"), unit=unit["Id"])
    for job in show([unit["Triggers"] for unit in units if unit["Id"].endswith(".timer") and unit["Triggers"]]):
        emit("hacluster_job_failed", job["Result"] != "success", unit=job["Id"])


def emit_expiry(path: Path) -> None:
    end = path.exists() and output_of("openssl", "x509", "-noout", "-enddate", "-in", str(path))
    if end:
        expires_at = ssl.cert_time_to_seconds(end.strip().removeprefix("notAfter="))
        emit("hacluster_certificate_expiry_timestamp_seconds", expires_at, path=str(path))


def main() -> None:
    if not LEDGER.exists():
        return
    resources = json.JSONDecoder().raw_decode(LEDGER.read_text())[0]["resources"]
    entries = [(*name.partition("/")[2].partition(":")[::2], fields) for name, fields in resources.items()]
    emit_units([name for kind, name, fields in entries if kind == "unit" and fields.get("state") == "active"])
    certificates = {
        Path(name) for kind, name, _ in entries if kind in ("certificate", "file") and name.endswith(".crt")
    }
    for path in sorted(certificates) + [Path("/var/lib/rancher/k3s", name) for name in K3S_CERTIFICATES]:
        emit_expiry(path)


if __name__ == "__main__":
    main()
