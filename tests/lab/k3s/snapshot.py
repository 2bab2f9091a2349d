"""Snapshots, and a cluster that begins from one."""
import os
import socket
import subprocess
import time

import etcd
import settings
from bootstrap import fatal

DIRECTORY = f"{etcd.DATA}/db/snapshots"


def save(name):
    os.makedirs(DIRECTORY, exist_ok=True)
    name = f"{name}-{socket.gethostname()}-{int(time.time())}"
    etcd.etcdctl("https://127.0.0.1:2379", "snapshot", "save", f"{DIRECTORY}/{name}")
    print(f"Snapshot {name} saved.")


def delete(name):
    os.remove(f"{DIRECTORY}/{name}")
    print(f"Snapshot {name} deleted.")


def restore(path):
    asked = settings.read()
    name, peer = f"{asked['node-name']}-reset000", f"https://{asked['node-ip']}:2380"
    if not os.path.isfile(path):
        fatal(f"etcd: snapshot path does not exist: {path}")
    if os.path.isdir(etcd.DB):
        os.rename(etcd.DB, f"{etcd.DB}-old-{int(time.time())}")
    subprocess.run([
        "etcdctl", "snapshot", "restore", path, f"--data-dir={etcd.DB}", f"--name={name}",
        f"--initial-cluster={name}={peer}", f"--initial-advertise-peer-urls={peer}"], check=True)
    with open(f"{etcd.DB}/name", "w", encoding="utf-8") as file:
        file.write(name)
    print("Managed etcd cluster membership has been reset, restart without --cluster-reset flag now.")
