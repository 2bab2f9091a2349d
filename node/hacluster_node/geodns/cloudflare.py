"""Publishes the [[geodns]] pools as DNS-only load balancers at Cloudflare.

The description of each monitor, pool and load balancer identifies the object and its owner.
"""

import json
import subprocess
import time
from typing import Any

from .provider import Json, Pool, PublishError, Run, has_fields, main, short_hash

STARTED = time.monotonic()
# How long a run waits for the end of a rate limit, which lasts up to five minutes.
APPLY_SECONDS = 360
CHECK_SECONDS = 5
REGIONS = {
    "AF": ["NAF", "SAF"],
    "AS": ["ME", "SAS", "SEAS", "NEAS"],
    "EU": ["WEU", "EEU"],
    "NA": ["WNAM", "ENAM"],
    "OC": ["OC"],
    "SA": ["NSAM", "SSAM"],
}


def send(run: Run, method: str, path: str, body: Json | None) -> tuple[int, str, int]:
    """Returns the status and body of the response, and the seconds to wait before a retry."""
    # The token goes to standard input, to keep it out of `ps`.
    command = ["curl", "-qsS", "-m", "20", "-w", "\n%{http_code} %header{retry-after}", "-X", method, "-H", "@-"]
    command += ["--json", json.dumps(body)] if body else []
    command += ["--url", run.settings["api_url"].rstrip("/") + path]
    header = f"Authorization: Bearer {run.settings['api_token']}"
    result = subprocess.run(command, input=header, capture_output=True, text=True, check=False)
    if result.returncode:
        raise PublishError(f"Cloudflare: {method} {path}: {result.stderr.strip()}")
    text, _, trailer = result.stdout.rpartition("\n")
    status, _, delay = trailer.partition(" ")
    return int(status), text, int(delay) if delay.isdecimal() else 1


def request(run: Run, method: str, path: str, body: Json | None = None, retries: int = 2) -> Any:
    status, text, delay = send(run, method, path, body)
    # A POST that fails with a server error may still have created its object.
    if retries and (status == 429 or (status >= 500 and method != "POST")):
        if delay > 1 and time.monotonic() + delay > STARTED + (CHECK_SECONDS if run.is_check else APPLY_SECONDS):
            raise PublishError(f"Cloudflare: {method} {path}: status {status}; try again in {delay} s")
        time.sleep(delay)
        return request(run, method, path, body, retries - 1)
    try:
        response = json.loads(text)
        if status < 300 and not response.get("errors"):
            return response["result"]
        reason = "; ".join(error["message"] for error in response["errors"])
    except (ValueError, KeyError):
        reason = f"unexpected response with status {status}"
    raise PublishError(f"Cloudflare: {method} {path}: {reason}")


def matches(actual: Json, desired: Json) -> bool:
    origins = [{key: origin.get(key) for key in ("name", "address", "enabled")} for origin in actual.get("origins", [])]
    return has_fields(actual | {"origins": origins}, desired)


class Collection:
    """The monitors, the pools or the load balancers."""

    def __init__(self, run: Run, kind: str, path: str) -> None:
        self.run, self.kind, self.path = run, kind, path
        items: list[Json] = request(run, "GET", path) or []
        self.unused = [item for item in items if (item.get("description") or "").startswith(run.owner)]
        self.foreign = [item for item in items if item not in self.unused]

    def ensure(self, label: str, fields: Json) -> str:
        """Creates or updates an object, and returns its ID."""
        fields = fields | {"description": f"{self.run.owner} {label}"}
        item = next((item for item in self.unused if item["description"] == fields["description"]), None)
        if item is None:
            self.run.begin_change(f"create the {self.kind} {label}")
            # Only an update can set the regions of a pool.
            initial = {key: value for key, value in fields.items() if key != "check_regions"}
            item = request(self.run, "POST", self.path, initial)
        else:
            self.unused.remove(item)
        if not matches(item, fields):
            self.run.begin_change(f"update the {self.kind} {label}")
            request(self.run, "PUT", f"{self.path}/{item['id']}", fields)
        return str(item["id"])

    def delete_unused(self) -> None:
        for item in self.unused:
            self.run.begin_change(f"delete the {self.kind} {item['description']}")
            request(self.run, "DELETE", f"{self.path}/{item['id']}")


def monitor_fields(pool: Pool, interval: int) -> Json:
    fields = {"type": pool.check, "port": pool.port, "interval": interval, "timeout": 5, "retries": 2}
    if pool.check == "tcp":
        return fields | {"method": "connection_established"}
    http = {"method": "GET", "path": pool.path, "header": {"Host": [pool.name]}, "expected_codes": "2xx"}
    return fields | http | {"allow_insecure": pool.check == "https"}


def pool_fields(pool: Pool, label: str, monitor: str) -> Json:
    origins = [{"name": address.replace(".", "-"), "address": address, "enabled": True} for address in pool.addresses]
    # Without a region, every Cloudflare data center would send health checks.
    region = REGIONS[pool.continents[0] if pool.continents else "EU"][0]
    name = f"hacluster-{short_hash(label)}"
    return {"name": name, "origins": origins, "monitor": monitor, "check_regions": [region], "enabled": True}


def balancer_fields(pools: dict[str, Pool]) -> Json:
    """`pools` holds the pools of one name by their IDs, in failover order."""
    ids = list(pools)
    by_region = {
        region: [preferred, *(other for other in ids if other != preferred)]
        for preferred, pool in pools.items()
        for continent in pool.continents
        for region in REGIONS[continent]
    }
    return {
        "name": pools[ids[0]].name,
        "ttl": pools[ids[0]].ttl,
        "enabled": True,
        "proxied": False,
        "default_pools": ids,
        "fallback_pool": ids[0],
        "region_pools": by_region,
        "steering_policy": "geo" if by_region else "off",
    }


def publish(run: Run) -> None:
    zones = request(run, "GET", f"/zones?name={run.settings['zone']}")
    if not zones:
        raise PublishError(f"the API token has no access to the zone {run.settings['zone']}")
    account = f"/accounts/{zones[0]['account']['id']}/load_balancers"
    monitors = Collection(run, "monitor", f"{account}/monitors")
    pools = Collection(run, "pool", f"{account}/pools")
    balancers = Collection(run, "load balancer", f"/zones/{zones[0]['id']}/load_balancers")
    names = run.pools_by_name()
    for name in (item["name"] for item in balancers.foreign if item["name"] in names):
        raise PublishError(f"{name} has a load balancer that this cluster does not manage; delete it at Cloudflare")
    for name, declared in names.items():
        by_id = {}
        for number, pool in enumerate(declared, 1):
            label = f"{name} {number}"
            monitor = monitors.ensure(label, monitor_fields(pool, run.settings["check_interval"]))
            by_id[pools.ensure(label, pool_fields(pool, label, monitor))] = pool
        balancers.ensure(name, balancer_fields(by_id))
    for collection in (balancers, pools, monitors):
        collection.delete_unused()


if __name__ == "__main__":
    main(publish)
