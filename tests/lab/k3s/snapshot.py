"""Snapshots, and a cluster that begins from one."""
import os
import socket
import subprocess
import time

import api
import etcd
import settings
from bootstrap import fatal
from bucket import Bucket

FOLDER = f"{etcd.DATA}/db/snapshots"


def save(name):
    """As in K3s, an unreadable bucket is an error, but a failed upload is only recorded."""
    config = settings.read()
    bucket = Bucket(config) if config.get("etcd-s3") else None
    if bucket:
        list_bucket(bucket)
    os.makedirs(FOLDER, exist_ok=True)
    name = f"{name}-{socket.gethostname()}-{int(time.time())}"
    path = f"{FOLDER}/{name}"
    etcd.etcdctl("https://127.0.0.1:2379", "snapshot", "save", path)
    record(config, "local", name, f"file://{path}", os.path.getsize(path))
    print(f"Snapshot {name} saved.")
    if bucket:
        try:
            bucket.upload(path, name)
            record(config, "s3", name, bucket.location(name), os.path.getsize(path))
        except OSError:
            record(config, "s3", name, bucket.location(name), 0)


def record(config, storage, name, location, size):
    key = f"{storage}-{name}"
    resource = {
        "apiVersion": "k3s.cattle.io/v1",
        "kind": "ETCDSnapshotFile",
        "metadata": {"name": key},
        "spec": {"snapshotName": name, "nodeName": config["node-name"], "location": location},
        "status": {"size": str(size), "readyToUse": size > 0},
    }
    try:
        api.Client(config["https-listen-port"]).apply(f"/apis/k3s.cattle.io/v1/etcdsnapshotfiles/{key}", resource)
    except OSError as error:
        print(f"Failed to sync ETCDSnapshotFile: {error}")


def list_bucket(bucket):
    try:
        return bucket.sizes()
    except OSError as error:
        fatal(f"failed to initialize S3 client: {error}")


def show():
    """Lists the files and the bucket themselves, not the records."""
    config = settings.read()
    print("Name Location Size")
    for name in sorted(os.listdir(FOLDER)) if os.path.isdir(FOLDER) else []:
        print(name, f"file://{FOLDER}/{name}", os.path.getsize(f"{FOLDER}/{name}"))
    if config.get("etcd-s3"):
        bucket = Bucket(config)
        for name, size in list_bucket(bucket).items():
            print(name, bucket.location(name), size)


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
