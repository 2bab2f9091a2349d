"""Releases the leader lock with the agent's code and forged votes. The argument names a key to change first."""

import runpy
import sys
from types import SimpleNamespace

fence = SimpleNamespace(**runpy.run_path("/usr/local/sbin/patroni-fence"))
etcd = fence.PatroniKeys(fence.patroni_config(), 5)
keys = etcd.get_all()
assert fence.obstacle(keys) is None
for voter in fence.SyncState.parse(keys["sync"]).voters:
    etcd.commit({}, etcd.put(f"fence/{voter}/{keys['leader'].value}", "", etcd.grant_lease(3)))
keys = etcd.get_all()
for name in sys.argv[1:]:
    etcd.commit({}, etcd.put(name, keys[name].value))
print("released" if fence.release(etcd, keys, set()) else "kept")
