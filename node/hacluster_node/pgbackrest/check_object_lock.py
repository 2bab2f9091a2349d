"""Checks that a bucket keeps and locks every version of its objects. It changes nothing.

usage: check-object-lock PGBACKREST_CONFIG BUCKET_URL DAYS
"""

import sys
from pathlib import Path
from typing import NoReturn
from xml.etree import ElementTree

from hacluster_node.network import curl_with_login, s3_options

# hacluster reports a check that exits with the status of `timeout` as unknown, and not as failed.
UNKNOWN = 124
# The statuses of curl for a failure of DNS, the connection or the transfer.
UNREACHABLE = (6, 7, 28, 35, 52, 55, 56)
GUIDE = "see Object lock in the backup guide"


def exit_unknown(url: str, cause: str) -> NoReturn:
    print(f"cannot check the object lock of {url}: {cause}", file=sys.stderr)
    sys.exit(UNKNOWN)


def read_settings(path: str) -> dict[str, str]:
    lines = (line.partition("=") for line in Path(path).read_text(encoding="utf-8").split("\n"))
    return {name.removeprefix("repo1-"): value.strip() for name, _, value in lines}


def request(settings: dict[str, str], url: str, resource: str) -> ElementTree.Element:
    """Returns a configuration of the bucket, which is empty if the bucket has none."""
    options = [*s3_options(settings["s3-region"]), "--write-out", "%{http_code}"]
    if ca_file := settings.get("storage-ca-file"):
        options += ["--cacert", ca_file]
    # curl 7.88 does not add the "=" that the signature of the query requires.
    result = curl_with_login(settings["s3-key"], settings["s3-key-secret"], *options, f"{url}?{resource}=")
    error = result.stderr.strip()
    if result.returncode in UNREACHABLE:
        exit_unknown(url, error)
    if result.returncode != 0:
        sys.exit(f"cannot check the object lock of {url}: {error}")
    body, status = result.stdout[:-3], int(result.stdout[-3:])
    if status in (429, 500, 502, 503, 504):
        exit_unknown(url, f"HTTP {status}")
    try:
        document = ElementTree.fromstring(body)
    except ElementTree.ParseError:
        sys.exit(f"cannot check the object lock of {url}: the response (HTTP {status}) is not XML")
    # The rest of an error document can repeat the access key.
    code = document.findtext("{*}Code", "")
    if status != 200 and code not in ("ObjectLockConfigurationNotFoundError", "NoSuchObjectLockConfiguration"):
        sys.exit(f"cannot read the {resource} configuration of {url}: HTTP {status} {code}; {GUIDE}")
    return document


def find_problem(settings: dict[str, str], url: str, required_days: int) -> str | None:
    if request(settings, url, "versioning").findtext("{*}Status") != "Enabled":
        return "does not have versioning enabled"
    lock = request(settings, url, "object-lock")
    if lock.findtext("{*}ObjectLockEnabled") != "Enabled":
        return "does not have object lock enabled"
    retention = lock.find("{*}Rule/{*}DefaultRetention")
    if retention is None:
        return "has no default retention, so new objects are not locked"
    if retention.findtext("{*}Mode") != "COMPLIANCE":
        return "does not lock objects in compliance mode, so a privileged key can delete them"
    days = int(retention.findtext("{*}Days") or 0) + 365 * int(retention.findtext("{*}Years") or 0)
    if days < required_days:
        return f"has a default retention of {days} days, but `s3.object_lock_days` is {required_days}"
    return None


def main(config: str, url: str, days: str) -> None:
    if problem := find_problem(read_settings(config), url, int(days)):
        sys.exit(f"the bucket {url} {problem}; {GUIDE}")


if __name__ == "__main__":
    main(*sys.argv[1:])
