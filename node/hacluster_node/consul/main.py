"""Maintains the ACLs, the gossip key and the snapshots of Consul, from one of its servers."""

import json
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable, Iterator
from http.client import HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hacluster_node.common import Failure, Json, attempts, exit_on, read_object
from hacluster_node.network import http_request

SETTINGS = read_object("/etc/hacluster/consul.json")
SNAPSHOTS = Path("/var/backups/consul")
KEYRINGS = [Path("/var/lib/consul/serf", name) for name in ("local.keyring", "remote.keyring")]
ANONYMOUS_ACCESSOR = "00000000-0000-0000-0000-000000000002"
INITIAL_TOKEN_DESCRIPTIONS = ("Master Token", "Initial Management Token")
SERF_ALIVE = 1
READ_CATALOG = """
        node_prefix "" { policy = "read" }
        service_prefix "" { policy = "read" }
    """
REGISTER_SERVICES = """
        agent_prefix "" { policy = "read" }
        node_prefix "" { policy = "read" }
        service_prefix "" { policy = "write" }
        service "pg-primary" { policy = "read" }
        service "pg-replica" { policy = "read" }
    """
WRITE = '{ policy = "write" }'
# What a node's token of each kind may do besides reading the catalog and changing that node.
NODE_RULES = {
    "agent": "",
    "postgres": f'service "pg-primary" {WRITE} service "pg-replica" {WRITE}',
}
OWNER_MARK = "Managed by hacluster"
# An existing cluster may have these policies and tokens, which can change every node.
SHARED_ACCOUNTS = ("hacluster-agent", "hacluster-postgres")

# The method, path and body of a request.
Request = tuple[str, str, Any]


def call(method: str, path: str, body: Any = None, token: str = SETTINGS["management_token"]) -> Any:
    headers = {"X-Consul-Token": token}
    try:
        with http_request(method, f"http://127.0.0.1:8500/v1/{path}", 30, None, body, headers) as response:
            text = response.read().decode()
    except (OSError, HTTPException) as error:
        raise Failure(f"cannot reach Consul: {error}") from None
    if response.status != 200:
        raise Failure(f"{method} /v1/{path} failed: {text.strip()}")
    return json.loads(text or "null")


def policy_names(token: Json) -> list[str]:
    return [policy["Name"] for policy in token.get("Policies") or []]


def accounts() -> Iterator[tuple[str, str, str]]:
    """Yields the name, the rules and the secret of each token. Its policy has the same name."""
    yield "hacluster-service", REGISTER_SERVICES, SETTINGS["service_token"]
    for node in SETTINGS["nodes"]:
        for kind, rules in NODE_RULES.items():
            if secret := node.get(f"{kind}_token"):
                own_node = f'node "{node["name"]}" {WRITE}'
                yield f"hacluster-{kind}-{node['name']}", f"{READ_CATALOG}{own_node} {rules}", secret


def policy_changes() -> Iterator[Request]:
    paths = {policy["Name"]: f"acl/policy/{policy['ID']}" for policy in call("GET", "acl/policies")}
    policies = {"hacluster-anonymous": READ_CATALOG} | {name: rules for name, rules, _ in accounts()}
    for name, rules in policies.items():
        if name not in paths or call("GET", paths[name])["Rules"] != rules:
            yield "PUT", paths.get(name, "acl/policy"), {"Name": name, "Description": OWNER_MARK, "Rules": rules}


def token_changes() -> Iterator[Request]:
    """Yields the requests that create the current tokens, and revoke their predecessors and those of removed nodes."""
    missing = {name: secret for name, _, secret in accounts()}
    obsolete = {
        policy["Name"]: policy["ID"]
        for policy in call("GET", "acl/policies")
        if (policy["Description"] == OWNER_MARK or policy["Name"] in SHARED_ACCOUNTS)
        and policy["Name"] not in (*missing, "hacluster-anonymous")
    }
    managed = [*missing, *obsolete, *INITIAL_TOKEN_DESCRIPTIONS]
    for token in call("GET", "acl/tokens"):
        path, name, policies = f"acl/token/{token['AccessorID']}", token["Description"], policy_names(token)
        if token["AccessorID"] == ANONYMOUS_ACCESSOR and "hacluster-anonymous" not in policies:
            links = [{"Name": policy} for policy in [*policies, "hacluster-anonymous"]]
            yield "PUT", path, call("GET", path) | {"Policies": links}
        elif name in managed:
            secret = call("GET", path)["SecretID"]
            if secret == missing.get(name) and name in policies:
                del missing[name]
            elif secret != SETTINGS["management_token"]:
                yield "DELETE", path, None
    for name, secret in missing.items():
        yield "PUT", "acl/token", {"Description": name, "SecretID": secret, "Policies": [{"Name": name}]}
    for identifier in obsolete.values():
        yield "DELETE", f"acl/policy/{identifier}", None


def check_acl() -> None:
    if any(policy_changes()) or any(token_changes()):
        raise Failure("the ACL policies or tokens differ")


def apply_acl() -> None:
    # A new leader accepts the management token only after it has initialized the ACL system.
    for _ in attempts(60, 1):
        try:
            for changes in (policy_changes, token_changes):
                for request in changes():
                    call(*request)
            return
        except Failure as failure:
            last_failure = failure
    raise last_failure


def check_federation() -> None:
    """Checks that the tokens of the primary datacenter have been replicated to this one."""
    for secret in (SETTINGS["management_token"], *(secret for _, _, secret in accounts())):
        call("GET", "acl/token/self", token=secret)


def check_key() -> None:
    if any(json.loads(path.read_text()) != [SETTINGS["gossip_key"]] for path in KEYRINGS):
        raise Failure("the keyring differs from the gossip key")


def rotate_key() -> None:
    # An agent that misses the new key cannot rejoin.
    for datacenter in datacenters():
        for check in call("GET", f"health/state/critical?dc={datacenter}"):
            if check["CheckID"] == "serfHealth":
                raise Failure(f"cannot change the gossip key while {check['Node']} is down")
    new = SETTINGS["gossip_key"]
    call("POST", "operator/keyring", {"Key": new})
    call("PUT", "operator/keyring", {"Key": new})
    for old in {key for pool in call("GET", "operator/keyring") for key in pool["Keys"]} - {new}:
        call("DELETE", "operator/keyring", {"Key": old})


def datacenters() -> list[str]:
    return sorted(set(SETTINGS["servers"].values()))


def node_name() -> str:
    return str(call("GET", "agent/self")["Config"]["NodeName"])


def raft_index(snapshot: Path) -> int:
    """Returns the index of the last entry in a snapshot, or 0 if the file is damaged."""
    try:
        with tarfile.open(snapshot, "r|gz") as archive:
            for entry in archive:
                if entry.name == "meta.json" and (meta := archive.extractfile(entry)):
                    return int(json.load(meta)["Index"])
    except (OSError, tarfile.TarError, ValueError):
        pass
    return 0


def download_snapshot(datacenter: str, path: Path, seconds: int = 120) -> bool:
    save = ["/usr/local/sbin/consul", "snapshot", "save", f"-datacenter={datacenter}", str(path)]
    return subprocess.run(["timeout", str(seconds), *save], stdout=subprocess.DEVNULL).returncode == 0


def newest_snapshot(datacenter: str) -> Path | None:
    return max((SNAPSHOTS / datacenter).glob("*.snap"), default=None)


def refuse_lost_data(datacenter: str, current: Path) -> None:
    """Fails if the datacenter is behind its newest snapshot. The Raft index decreases only if the data was lost."""
    newest = newest_snapshot(datacenter)
    if newest and raft_index(current) < raft_index(newest):
        raise Failure(
            f"the datacenter {datacenter} has lost its data. Restore it with `hacluster exec --on {node_name()} -- "
            f"consul snapshot restore -datacenter={datacenter} {newest}`, or continue without it with `hacluster exec "
            f"--on {node_name()} -- mv {newest.parent} {newest.parent}.until-{newest.stem}`"
        )


def reported_index(datacenter: str) -> int:
    """Returns the Raft index that autopilot last saw, or 0 if autopilot finds the datacenter unhealthy."""
    try:
        servers = call("GET", f"operator/autopilot/health?dc={datacenter}")["Servers"]
    except Failure:
        return 0
    return max((int(server["LastIndex"]) for server in servers or []), default=0)


def check_data() -> None:
    """Checks the datacenters that respond. Autopilot's index can be stale, so a snapshot confirms a low one."""
    alive = {server["Tags"]["dc"] for server in call("GET", "agent/members?wan=1") if server["Status"] == SERF_ALIVE}
    for datacenter in sorted(alive):
        newest = newest_snapshot(datacenter)
        if newest and reported_index(datacenter) < raft_index(newest):
            with TemporaryDirectory() as directory:
                if download_snapshot(datacenter, current := Path(directory, "current"), seconds=10):
                    refuse_lost_data(datacenter, current)


def save_snapshot(datacenter: str) -> bool:
    """Saves and verifies one snapshot. Old snapshots are deleted only after a success."""
    directory = SNAPSHOTS / datacenter
    directory.mkdir(exist_ok=True)
    partial = directory / "partial"
    if not download_snapshot(datacenter, partial) or subprocess.run(["sync", partial]).returncode:
        return False
    try:
        refuse_lost_data(datacenter, partial)
    except Failure as failure:
        print(failure, file=sys.stderr)
        return False
    partial.replace(directory / time.strftime("%Y%m%dT%H%M%SZ.snap", time.gmtime()))
    for old in sorted(directory.glob("*.snap"))[: -SETTINGS["snapshot_retention"]]:
        old.unlink()
    return True


def snapshot() -> None:
    if failed := [datacenter for datacenter in datacenters() if not save_snapshot(datacenter)]:
        raise Failure(f"cannot save a snapshot of {', '.join(failed)}")


COMMANDS: dict[str, Callable[[], None]] = {
    "check-acl": check_acl,
    "apply-acl": apply_acl,
    "check-federation": check_federation,
    "check-data": check_data,
    "check-key": check_key,
    "rotate-key": rotate_key,
    "snapshot": snapshot,
}

if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in COMMANDS:
        sys.exit(f"usage: hacluster-consul {'|'.join(COMMANDS)}")
    with exit_on(Failure):
        COMMANDS[sys.argv[1]]()
