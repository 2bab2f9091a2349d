"""A stand-in for an OpenID Connect provider. Its login form is the parameter `user` of the authorization URL."""

import base64
import json
import subprocess
import threading
import time
from urllib.parse import parse_qsl, urlencode, urlsplit

import servers

ISSUER = "http://127.0.0.1:9093"


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Handler(servers.Handler):
    def send_json(self, value):
        self.respond(200, json.dumps(value), [("Content-Type", "application/json")])

    def do_GET(self):
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        if url.path == "/authorize":
            result = urlencode({"state": query["state"], "code": query["user"]})
            self.respond(302, "", [("Location", f"{query['redirect_uri']}?{result}")])
        elif url.path == "/keys":
            modulus = subprocess.check_output(
                ["openssl", "rsa", "-in", self.server.key, "-noout", "-modulus"], text=True
            )
            self.send_json({"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(bytes.fromhex(modulus.split("=")[1]))}]})
        else:
            paths = {
                "authorization_endpoint": "/authorize",
                "token_endpoint": "/token",
                "jwks_uri": "/keys",
                "issuer": "",
            }
            self.send_json({name: ISSUER + path for name, path in paths.items()})

    def do_POST(self):
        user = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))["code"]
        claims = {"iss": ISSUER, "aud": "sso", "exp": int(time.time()) + 600, "sub": user, "email": user}
        signed = ".".join(encode(json.dumps(part).encode()) for part in [{"alg": "RS256"}, claims])
        signature = subprocess.check_output(["openssl", "sha256", "-sign", self.server.key], input=signed.encode())
        self.send_json({"access_token": "a", "token_type": "Bearer", "id_token": f"{signed}.{encode(signature)}"})


def serve(directory):
    server = servers.Server(("127.0.0.1", urlsplit(ISSUER).port), Handler)
    server.key = directory / "provider.key"
    subprocess.run(["openssl", "genrsa", "-out", server.key, "2048"], check=True, capture_output=True)
    threading.Thread(target=server.serve_forever, args=[60], daemon=True).start()
