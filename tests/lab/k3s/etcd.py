"""The etcd within a server: Debian's program, with the ports and files that K3s gives it."""
import base64
import json
import os
import secrets
import ssl
import subprocess
import time
import urllib.request

from programs import exit_with_parent

DATA = "/var/lib/rancher/k3s/server"
DB = f"{DATA}/db/etcd"
TLS = f"{DATA}/tls/etcd"
GATEWAY = "https://127.0.0.1:2382"


def call(path, body):
    """What the JSON gateway answers; `OSError` where it does not, or says no."""
    context = ssl.create_default_context(cafile=f"{TLS}/server-ca.crt")
    context.load_cert_chain(f"{TLS}/client.crt", f"{TLS}/client.key")
    request = urllib.request.Request(GATEWAY + path, json.dumps(body).encode())
    with urllib.request.urlopen(request, timeout=5, context=context) as answer:
        return json.load(answer)


def _text(value):
    return base64.b64encode(value.encode()).decode()


def _bytes(value):
    return base64.b64decode(value).decode()


def read(prefix):
    """Every key that starts so, with its value."""
    end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    found = call("/v3/kv/range", {"key": _text(prefix), "range_end": _text(end)})
    return {_bytes(row["key"]): _bytes(row["value"]) for row in found.get("kvs", [])}


def write(key, value):
    call("/v3/kv/put", {"key": _text(key), "value": _text(value)})


def delete(key):
    call("/v3/kv/deleterange", {"key": _text(key)})


def etcdctl(endpoint, *words):
    tls = ["--cacert", f"{TLS}/server-ca.crt", "--cert", f"{TLS}/client.crt", "--key", f"{TLS}/client.key"]
    command = ["etcdctl", "--endpoints", endpoint, *tls, *words]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def _added(join, name, peer):
    """All members, once the cluster takes another: one after the other learns."""
    while True:
        try:
            said = etcdctl(f"https://{join}:2379", "member", "add", name, "--learner", f"--peer-urls={peer}")
            return said.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0]
        except subprocess.CalledProcessError as error:
            print("Waiting for other members to finish joining etcd cluster:", error.stderr, flush=True)
            time.sleep(1)


def promote():
    """Whoever leads makes learners voters once they have caught up. Without a leader the answer names none."""
    try:
        status = call("/v3/maintenance/status", {})
        if status.get("leader") == status["header"]["member_id"]:
            for member in call("/v3/cluster/member/list", {})["members"]:
                if member.get("isLearner"):
                    call("/v3/cluster/member/promote", {"ID": member["ID"]})
    except OSError:
        pass


def start(node, address, join, words):
    """`join` is a member's address. Without data and without one, a new cluster begins."""
    peer, state = f"https://{address}:2380", []
    if not os.path.isdir(f"{DB}/member"):
        name = f"{node}-{secrets.token_hex(4)}"
        others, kind = f"{name}={peer}", "new"
        if join:
            others, kind = _added(join, name, peer), "existing"
        state = [f"--initial-cluster={others}", f"--initial-cluster-state={kind}"]
        os.makedirs(DB, 0o700, exist_ok=True)
        with open(f"{DB}/name", "w", encoding="utf-8") as file:
            file.write(name)
    with open(f"{DB}/name", encoding="utf-8") as file:
        name = file.read()
    ours = [f"--{use}{kind}" for use in ("", "peer-") for kind in (
        f"cert-file={TLS}/client.crt", f"key-file={TLS}/client.key", f"trusted-ca-file={TLS}/server-ca.crt")]
    return subprocess.Popen([
        "etcd", f"--name={name}", f"--data-dir={DB}", *state, *ours, *(f"--{word}" for word in words),
        "--client-cert-auth", "--peer-client-cert-auth", "--log-level=error",
        "--election-timeout=5000", "--heartbeat-interval=500",
        f"--listen-client-urls=https://127.0.0.1:2379,https://{address}:2379",
        f"--listen-client-http-urls={GATEWAY}", "--listen-metrics-urls=http://127.0.0.1:2381",
        f"--advertise-client-urls=https://{address}:2379", f"--listen-peer-urls={peer}",
        f"--initial-advertise-peer-urls={peer}"], preexec_fn=exit_with_parent)
