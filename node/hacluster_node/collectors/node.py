"""Prints the state of file systems and updates, and of the ledger's units and certificates."""

import binascii
import json
import re
import time
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from .metrics import check, emit, output_of

LEDGER = Path("/var/lib/hacluster/ledger.json")
COMMIT_FAILURE = Path("/run/hacluster-commit-check/failure")
UPDATES_CACHE = Path("/run/hacluster-metrics/security-updates")
K3S_CERTIFICATES = ["server/tls/serving-kube-apiserver.crt", "agent/client-kubelet.crt"]
# The DER of a certificate's validity (RFC 5280): a sequence of two values, each a UTCTime or a GeneralizedTime.
VALIDITY = re.compile(rb"\x30[\x1e\x20\x22](\x17\x0d\d{12}Z|\x18\x0f\d{14}Z){2}")


def show(units: list[str]) -> list[dict[str, str]]:
    properties = "Id,ActiveState,Result,Triggers,InactiveEnterTimestampMonotonic"
    text = output_of("systemctl", "show", "-p", properties, "--", *units) if units else ""
    return [dict(line.split("=", 1) for line in block.splitlines()) for block in text.split("\n\n") if block]


def emit_units(names: list[str]) -> None:
    units = show(names)
    for unit in units:
        emit("hacluster_unit_active", unit["ActiveState"] in ("active", "reloading"), unit=unit["Id"])
    for job in show([unit["Triggers"] for unit in units if unit["Id"].endswith(".timer") and unit["Triggers"]]):
        has_failed = job["Result"] != "success" or Path(f"/run/{job['Id']}.failed").exists()
        emit("hacluster_job_failed", has_failed, unit=job["Id"])
        # systemd resets the result at boot, and when the job starts again.
        has_ended = job["ActiveState"] in ("inactive", "failed") and job["InactiveEnterTimestampMonotonic"] != "0"
        emit("hacluster_job_unfinished", not has_ended, unit=job["Id"])


def expiry_of(pem: bytes) -> float | None:
    """Reads the first certificate itself, because starting openssl for each file would take most of the time."""
    with suppress(ValueError):
        der = binascii.a2b_base64(pem.partition(b"-----BEGIN CERTIFICATE-----")[2].partition(b"-")[0])
        if validity := VALIDITY.search(der):
            end = validity[1][2:].decode()
            century = "" if len(end) == 15 else "19" if end >= "50" else "20"
            return datetime.fromisoformat(f"{century}{end[:-7]}T{end[-7:]}").timestamp()
    return None


def emit_expiry(path: Path) -> None:
    with suppress(OSError):
        if path.is_file() and (expires_at := expiry_of(path.read_bytes())):
            emit("hacluster_certificate_expiry_timestamp_seconds", expires_at, path=str(path))


def writable_ext4_mounts() -> dict[str, str]:
    """Returns the first mount point of each ext4 device that is mounted `rw`, by device number."""
    mounts: dict[str, str] = {}
    # This process has its own mounts, some of which are read-only.
    for line in Path("/proc/1/mountinfo").read_text(errors="replace").splitlines():
        _, _, device, _, escaped, options, *rest = line.split(" ")
        path = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped)
        is_writable = rest[-3] == "ext4" and "rw" in options.split(",")
        if is_writable and not path.startswith("/run/") and Path(f"/proc/1/root{path}").is_dir():
            mounts.setdefault(device, path)
    return mounts


def refuses_writes(device: str, mountpoint: str) -> bool:
    """Creates and deletes a file, unless the kernel has counted no error. An idle drive is thus not woken."""
    errors = Path("/sys/fs/ext4", Path("/sys/dev/block", device).resolve().name, "errors_count")
    if errors.exists() and errors.read_text().strip() == "0":
        return False
    script = 'file=$(LC_ALL=C mktemp -p "$0" .hacluster.XXXXXX 2>&1) && rm "$file" || echo "$file"'
    error = output_of("sh", "-c", script, f"/proc/1/root{mountpoint}", timeout=5)
    return error.strip().endswith(("Read-only file system", "Input/output error"))


def count_security_updates() -> int:
    """Runs apt only after the packages or their lists have changed, because it needs about a second of CPU."""
    changed = max(Path(path).stat().st_ctime for path in ("/var/lib/dpkg/status", "/var/lib/apt/lists"))
    if not UPDATES_CACHE.exists() or UPDATES_CACHE.stat().st_mtime <= changed:
        simulation = output_of("apt-get", "-sq", "--with-new-pkgs", "upgrade", timeout=30)
        UPDATES_CACHE.write_text(str(len(re.findall(r"(?im)^Inst \S+ \[\S+\] \(\S+ [^)]*-security", simulation))))
    return int(UPDATES_CACHE.read_text() or 0)


def needs_reboot() -> bool:
    booted = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    has_new_kernel = any(kernel.lstat().st_ctime > booted for kernel in Path("/boot").glob("vmlinuz-*"))
    return has_new_kernel or Path("/run/reboot-required").exists()


def main() -> None:
    emit("hacluster_reboot_required", needs_reboot())
    with check("updates"):
        emit("hacluster_security_updates", count_security_updates())
    if COMMIT_FAILURE.parent.exists():
        emit("hacluster_commits_failing", COMMIT_FAILURE.exists())
    for device, mountpoint in writable_ext4_mounts().items():
        with check(f"write to {mountpoint}"):
            emit("hacluster_filesystem_refuses_writes", refuses_writes(device, mountpoint), mountpoint=mountpoint)
    if not LEDGER.exists():
        return
    resources = json.JSONDecoder().raw_decode(LEDGER.read_text())[0]["resources"]
    entries = [(*name.partition("/")[2].partition(":")[::2], fields) for name, fields in resources.items()]
    with check("units"):
        emit_units([name for kind, name, fields in entries if kind == "unit" and fields.get("state") == "active"])
    certificates = {
        Path(name) for kind, name, _ in entries if kind in ("certificate", "file") and name.endswith(".crt")
    }
    for path in sorted(certificates) + [Path("/var/lib/rancher/k3s", name) for name in K3S_CERTIFICATES]:
        emit_expiry(path)


if __name__ == "__main__":
    main()
