"""The bootstrap data, which holds the cluster's CA and service account key, and the token that protects it."""

import base64
import hashlib
import json
import os
import ssl
import sys
import urllib.error
import urllib.request

import authority
import etcd

PREFIX = "/bootstrap/"


def fatal(cause):
    sys.exit(f'level=fatal msg="Error: {cause}"')


def etcd_key(token):
    return PREFIX + hashlib.sha256(token.encode()).hexdigest()[:12]


def load(token):
    """Returns the files that etcd stores for the token, or `None` if the token is wrong."""
    stored = etcd.read(PREFIX).get(etcd_key(token))
    return stored and json.loads(stored)


def store(token):
    etcd.write(etcd_key(token), json.dumps(authority.bootstrap()))


def write_token_file(token):
    digest = hashlib.sha256(authority.bootstrap()[authority.CA[0]].encode()).hexdigest()
    with open(f"{etcd.DATA}/token", "w", encoding="utf-8") as file:
        os.fchmod(file.fileno(), 0o600)
        file.write(f"K10{digest}::server:{token}\n")


def rotate(token):
    store(token)
    for key in etcd.read(PREFIX).keys() - {etcd_key(token)}:
        etcd.delete(key)
    write_token_file(token)


def download(url, ca_hash, token):
    """Fetches the bootstrap data from a running server. Unlike K3s, it refuses a token without the CA's hash."""
    login = base64.b64encode(f"server:{token}".encode()).decode()
    request = urllib.request.Request(f"{url}/v1-k3s/server-bootstrap", headers={"Authorization": f"Basic {login}"})
    try:
        with urllib.request.urlopen(f"{url}/cacerts", timeout=10, context=ssl._create_unverified_context()) as response:
            ca = response.read()
        if hashlib.sha256(ca).hexdigest() != ca_hash:
            fatal("preparing server: token CA hash does not match the Cluster CA certificate hash")
        context = ssl.create_default_context(cadata=ca.decode())
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        with urllib.request.urlopen(request, timeout=10, context=context) as response:
            authority.take(json.load(response))
    except urllib.error.HTTPError:
        fatal("preparing server: failed to bootstrap cluster data: not authorized")
    except OSError as error:
        fatal(f"preparing server: failed to get CA certs: {error}")


def reconcile(token):
    """Compares the files on disk with etcd. Raises `OSError` while etcd is not ready."""
    if not etcd.read(PREFIX):
        store(token)
    files = load(token)
    if not files:
        fatal("bootstrap data already found and encrypted with different token")
    if files != authority.bootstrap():
        # The snapshot of another cluster was restored. systemd starts the server again with that cluster's CA.
        authority.take(files)
        sys.exit("Updating bootstrap data on disk from datastore")
    write_token_file(token)
