"""The cluster's authority and what it signs, in the files where K3s has them."""
import os
import subprocess

from etcd import DATA

TLS = f"{DATA}/tls"
CA = (f"{TLS}/server-ca.crt", f"{TLS}/server-ca.key")
SERVICE_KEY = f"{TLS}/service.key"
# The subject of each certificate, by file name. NODE is the node's name.
PAIRS = {
    "client-admin": "system:admin/O=system:masters",
    "client-auth-proxy": "system:auth-proxy",
    "client-controller": "system:kube-controller-manager",
    "client-kube-apiserver": "system:apiserver/O=system:masters",
    "client-kube-proxy": "system:kube-proxy",
    "client-kubelet": "system:node:NODE/O=system:nodes",
    "client-scheduler": "system:kube-scheduler",
    "etcd/client": "etcd",
    "serving-kube-apiserver": "kube-apiserver",
    "serving-kubelet": "NODE",
}


def _sign(path, name, *more):
    subprocess.run([
        "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "365",
        "-subj", f"/CN={name}", "-keyout", f"{path}.key", "-out", f"{path}.crt", *more], check=True, capture_output=True)


def found():
    """A new cluster's."""
    os.makedirs(f"{TLS}/etcd", 0o700, exist_ok=True)
    _sign(f"{TLS}/server-ca", "k3s-server-ca", "-addext", "keyUsage=critical,keyCertSign,digitalSignature")
    subprocess.run(["openssl", "genrsa", "-traditional", "-out", SERVICE_KEY, "2048"], check=True)


def bootstrap():
    """What a server that joins is given."""
    files = {}
    for path in (*CA, SERVICE_KEY):
        with open(path, encoding="utf-8") as file:
            files[path] = file.read()
    return files


def take(files):
    os.makedirs(f"{TLS}/etcd", 0o700, exist_ok=True)
    for path, text in files.items():
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)


def issue(node, names):
    """This server's own, made at each start."""
    crt, key = CA
    all_names = {"127.0.0.1", "localhost", *names}
    kind = {name: "IP" if name.replace(".", "").isdigit() else "DNS" for name in all_names}
    names = ",".join(f"{kind[name]}:{name}" for name in sorted(all_names))
    for path, name in PAIRS.items():
        _sign(f"{TLS}/{path}", name.replace("NODE", node), "-CA", crt, "-CAkey", key,
              "-addext", f"subjectAltName={names}",
              "-addext", "extendedKeyUsage=serverAuth,clientAuth", "-addext", "basicConstraints=critical,CA:FALSE")
    subprocess.run(["cp", crt, f"{TLS}/etcd/server-ca.crt"], check=True)


def kubeconfig(target, url, identity):
    """Writes a kubeconfig in the format of K3s. `identity` is a key of `PAIRS`."""
    def data(path):
        return subprocess.run(["base64", "-w0", path], check=True, capture_output=True, text=True).stdout
    text = f"""apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: {data(CA[0])}
    server: {url}
  name: default
contexts:
- context:
    cluster: default
    user: default
  name: default
current-context: default
kind: Config
users:
- name: default
  user:
    client-certificate-data: {data(f"{TLS}/{identity}.crt")}
    client-key-data: {data(f"{TLS}/{identity}.key")}
"""
    os.makedirs(os.path.dirname(target), 0o700, exist_ok=True)
    with open(target, "w", encoding="utf-8", opener=lambda path, how: os.open(path, how, 0o600)) as file:
        file.write(text)
