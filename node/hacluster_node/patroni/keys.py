"""The client of Patroni's keys in etcd."""

from __future__ import annotations

import binascii
import json
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from hacluster_node.common import Json
from hacluster_node.network import RequestError, request_json, verifying_tls

# Names the primary whose leader lock was released early, for as long as that lock could have lasted.
FENCED_KEY = "fenced"
# The latest value of /sync whose voters are known to have every commit from before it was written.
CONFIRMED_KEY = "confirmed"


class EtcdKey(NamedTuple):
    """The defaults stand for a key that does not exist."""

    value: str = ""
    revision: int = 0
    created: int = 0


class SyncState(NamedTuple):
    """The value of Patroni's key /sync. At most `quorum` of the voters lack a commit that the leader acknowledges."""

    leader: str
    voters: frozenset[str]
    quorum: int

    @classmethod
    def parse(cls, key: EtcdKey) -> SyncState:
        fields = json.loads(key.value or "{}")
        voters = frozenset(filter(None, (fields.get("sync_standby") or "").split(",")))
        return cls(fields.get("leader") or "", voters, int(fields.get("quorum") or 0))

    def is_covered_by(self, members: set[str]) -> bool:
        """Returns whether every acknowledged commit is on at least one of the members."""
        return self.leader in members or len(self.voters & members) > self.quorum


def member_fields(keys: dict[str, EtcdKey]) -> dict[str, Json]:
    """Returns what each member with a running Patroni has published, by its name."""
    found = {name.removeprefix("members/"): key for name, key in keys.items() if name.startswith("members/")}
    return {name: json.loads(key.value) for name, key in found.items() if key.value}


def own_name(config: Json, keys: dict[str, EtcdKey]) -> str:
    """Returns the name of this node's running Patroni. A new name in the configuration needs a restart."""
    url = f"https://{config['restapi']['connect_address']}/"
    names = [name for name, fields in member_fields(keys).items() if fields.get("api_url", "").startswith(url)]
    return max(names, key=lambda name: keys[f"members/{name}"].created, default=str(config["name"]))


def member_addresses(keys: dict[str, EtcdKey]) -> dict[str, str]:
    """The key /failsafe outlasts the key of a member whose Patroni has stopped."""
    urls = json.loads(keys["failsafe"].value or "{}")
    urls |= {name: fields["api_url"] for name, fields in member_fields(keys).items()}
    return {name: url.split("/")[2].rpartition(":")[0] for name, url in urls.items()}


class PatroniKeys:
    """The cluster's keys in etcd, through the JSON gateway and with Patroni's login. Methods raise OSError."""

    def __init__(self, config: Json, timeout: float, is_own_member_last: bool = False) -> None:
        etcd, address = config["etcd3"], config["restapi"]["connect_address"].rpartition(":")[0]
        self.prefix, self.timeout = f"{config['namespace']}{config['scope']}/", timeout
        self.tls = verifying_tls(etcd["cacert"])
        self.tls.load_cert_chain(etcd["cert"], etcd["key"])
        self.headers: Json = {}
        errors = []
        for host in sorted(etcd["hosts"], key=lambda host: host.startswith(f"{address}:") == is_own_member_last):
            self.url = f"https://{host}/v3"
            try:
                login = self.request("/auth/authenticate", {"name": etcd["username"], "password": etcd["password"]})
                self.headers = {"Authorization": login["token"]}
                return
            except OSError as error:
                errors.append(f"{host}: {error}")
        raise OSError(f"cannot log in to etcd: {'; '.join(errors)}")

    def request(self, path: str, body: Json) -> Json:
        return dict(request_json("POST", self.url + path, self.timeout, self.tls, body, self.headers))

    def get_all(self, revision: int = 0) -> dict[str, EtcdKey]:
        """Returns the keys as they were at `revision`, by default as they are."""
        keys: dict[str, EtcdKey] = defaultdict(EtcdKey)
        bounds = {"key": to_base64(self.prefix), "range_end": to_base64(self.prefix[:-1] + "0"), "revision": revision}
        for row in self.request("/kv/range", bounds).get("kvs", []):
            name, value = (binascii.a2b_base64(row.get(field, "")).decode() for field in ("key", "value"))
            keys[name.removeprefix(self.prefix)] = EtcdKey(value, int(row["mod_revision"]), int(row["create_revision"]))
        return keys

    def sync_states(self, keys: dict[str, EtcdKey]) -> list[SyncState]:
        """Returns the current value of /sync, and the earlier ones whose commits its voters may lack.

        Patroni drops a voter without waiting for the others. It does wait before it adds the first one.
        """
        key, confirmed = keys["sync"], keys[CONFIRMED_KEY]
        states = [SyncState.parse(key)]
        while states[-1].voters and 0 < confirmed.revision < key.revision:
            try:
                key = self.get_all(key.revision - 1)["sync"]
            except RequestError:
                # etcd has compacted its history.
                key = confirmed
            states.append(SyncState.parse(key))
        return [states[0], *(state for state in states[1:] if state.voters)]

    def grant_lease(self, seconds: int) -> str:
        return str(self.request("/lease/grant", {"TTL": seconds})["ID"])

    def put(self, name: str, value: str, lease: str = "0") -> Json:
        """Returns an operation for `commit`, as `delete` does."""
        return {"request_put": {"key": to_base64(self.prefix + name), "value": to_base64(value), "lease": lease}}

    def delete(self, name: str) -> Json:
        return {"request_delete_range": {"key": to_base64(self.prefix + name)}}

    def condition(self, name: str, **comparison: str | int) -> Json:
        """Returns a condition for `commit`. A name that ends with a slash stands for all keys below it."""
        end = {"range_end": to_base64(f"{self.prefix}{name[:-1]}0")} if name.endswith("/") else {}
        return {"key": to_base64(self.prefix + name)} | end | comparison

    def commit(self, revisions: dict[str, int], *operations: Json, conditions: Iterable[Json] = ()) -> bool:
        """Runs the operations as one transaction, if the keys have the given revisions and the conditions hold."""
        unchanged = (self.condition(name, target="MOD", mod_revision=revision) for name, revision in revisions.items())
        return bool(
            self.request("/kv/txn", {"compare": [*unchanged, *conditions], "success": operations}).get("succeeded")
        )

    def release_lock(self, keys: dict[str, EtcdKey], *conditions: str) -> bool:
        """Deletes the leader lock, unless it, the settings or one of the keys `conditions` has changed since `keys`.

        Rewriting /sync fails the primary's attempt to commit without its standbys.
        """
        unchanged = {name: keys[name].revision for name in ["leader", "sync", "config", *conditions]}
        lease = self.grant_lease(int(json.loads(keys["config"].value).get("ttl", 30)))
        fenced = self.put(FENCED_KEY, keys["leader"].value, lease)
        # Patroni's cache receives the changes one by one, and must not show the new /sync beside the old lock.
        return self.commit(unchanged, self.delete("leader"), self.put("sync", keys["sync"].value), fenced)


def to_base64(text: str) -> str:
    return binascii.b2a_base64(text.encode(), newline=False).decode()
