"""A client of the local kube-apiserver, with the administrator's certificate."""

import json
import ssl
import urllib.request

from authority import CA, TLS

# kube-apiserver publishes its own port as the endpoint of the `kubernetes` service. It therefore listens on the
# same port as the supervisor, but on a loopback address of its own.
ADDRESS = "127.0.0.2"


def tls_context(identity=None):
    context = ssl.create_default_context(cafile=CA[0])
    if identity:
        context.load_cert_chain(f"{TLS}/{identity}.crt", f"{TLS}/{identity}.key")
    return context


class Client:
    """Each method raises `OSError` if the request fails."""

    def __init__(self, port):
        self.url = f"https://{ADDRESS}:{port}"
        self.context = tls_context("client-admin")

    def request(self, method, path, body=None, content_type="application/json"):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": content_type}, method=method)
        with urllib.request.urlopen(request, timeout=5, context=self.context) as response:
            return response.read()

    def items(self, path):
        return json.loads(self.request("GET", path))["items"]

    def apply(self, path, resource):
        self.request("PATCH", f"{path}?fieldManager=k3s&force=true", resource, "application/apply-patch+yaml")

    def patch(self, path, fields):
        self.request("PATCH", path, fields, "application/merge-patch+json")
