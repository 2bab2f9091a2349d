"""A stand-in for the keys in etcd of a cluster with the primary `a`, and the standbys `b` and `c`."""

import json
from collections import defaultdict

from hacluster_node.network import RequestError
from hacluster_node.patroni.keys import EtcdKey, PatroniKeys

QUORUM = {"synchronous_mode": "quorum"}


def config_of(name):
    return {"name": name, "restapi": {"connect_address": f"{name}:8008"}}


def cluster(changes, revision=7):
    values = {
        "leader": "a",
        "config": QUORUM,
        "sync": {"leader": "a", "sync_standby": "b,c", "quorum": 1},
        "failsafe": {name: f"https://{name}:8008/patroni" for name in "abc"},
        "members/a": {"api_url": "https://a:8008/patroni"},
    } | changes
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in values.items()}
    return defaultdict(EtcdKey, {name: EtcdKey(text, revision, 1) for name, text in texts.items()})


class FakeEtcd(PatroniKeys):
    """`history` has the keys at earlier revisions, newest first. Older revisions are compacted."""

    def __init__(self, keys, *history):
        self.keys, self.history, self.written, self.deleted = keys, history, {}, []

    def get_all(self, revision=0):
        for keys in self.history if revision else [self.keys]:
            if not revision or keys["sync"].revision <= revision:
                return keys
        raise RequestError

    def grant_lease(self, _seconds):
        return "1"

    def put(self, name, value, _lease=""):
        self.written[name] = value

    def delete(self, name):
        self.deleted.append(name)

    def commit(self, *_):
        return True
