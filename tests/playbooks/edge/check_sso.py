"""Signs in through a real proxy and the real oauth2-proxy: check_sso.py DIRECTORY PROXY OAUTH2_PROXY.

DIRECTORY holds the files that are rendered for sso.toml, which is the example of the manual.
"""

import json
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path

import provider
import proxy

DIRECTORY, PROGRAM, OAUTH2_PROXY = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
EXAMPLE = (proxy.HERE / "sso.toml").read_text()
PAGE = "https://wiki.example.org/a?b=c"


def start_oauth2_proxy():
    [route] = [route for route in proxy.edge.read_settings()["routes"] if route["name"] == "app-sso"]
    app = tomllib.loads(EXAMPLE)["app"][0]
    variables = app["env"] | dict.fromkeys(app["secrets"], "x" * 32)
    variables["OAUTH2_PROXY_OIDC_ISSUER_URL"] = provider.ISSUER
    variables["OAUTH2_PROXY_HTTP_ADDRESS"] = "0.0.0.0:" + route["upstreams"][0].partition(":")[2]
    command = ["env", *map("=".join, variables.items()), OAUTH2_PROXY]
    subprocess.Popen([*proxy.ENDS_WITH_PARENT, *command], stdout=sys.stderr)
    for _ in proxy.edge.attempts(30, 0.1):
        # HAProxy reports a server as up until its first check, so the server itself is queried first.
        is_serving = proxy.edge.is_serving(route, route["upstreams"][0])
        if is_serving and proxy.edge.healthy_upstreams(proxy.edge.read_settings())["app-sso"]:
            return
    sys.exit("oauth2-proxy did not become healthy")


class SignOn(unittest.TestCase):
    def setUp(self):
        self.cookies = self.enterContext(tempfile.NamedTemporaryFile()).name

    def get(self, url, *options):
        """Returns the status, the target of a redirect and the body, as a browser with cookies receives them."""
        command = ["curl", "-qsSk", "--noproxy", "*", "-m", "20", "-b", self.cookies, "-c", self.cookies]
        command += ["--connect-to", ":443:127.0.0.1:443", "-w", "\n%{http_code}\n%{redirect_url}"]
        body, status, target = subprocess.check_output([*command, *options, url], text=True).rsplit("\n", 2)
        return int(status), target, body

    def sign_in(self, user):
        status, form, _ = self.get(PAGE, "-H", f"X-Auth-Request-Email: {user}")
        self.assertEqual((status, form.partition("?")[0]), (302, f"{provider.ISSUER}/authorize"))
        return self.get(self.get(f"{form}&user={user}")[1])[:2]

    def test_a_user_returns_to_the_page_with_the_identity_from_the_provider(self):
        self.assertEqual(self.sign_in("ann@example.org"), (302, PAGE))
        status, _, body = self.get(PAGE, "-H", "X-Auth-Request-Email: forged", "-H", "X-Auth-Request-Groups: forged")
        headers = json.loads(self.get(PAGE, "-H", "X-Real-IP: 10.9.9.9", "-H", "X_Real_IP: 10.9.9.9")[2])["headers"]
        self.assertEqual([header for header in headers if "real" in header[0]], [["x-real-ip", "127.0.0.1"]])
        self.assertEqual((status, json.loads(body)["app"]), (200, "wiki"))
        self.assertIn(["x-auth-request-email", "ann@example.org"], json.loads(body)["headers"])
        self.assertNotIn("forged", body)
        self.get("https://sso.example.org/oauth2/sign_out")
        self.assertEqual(self.get(PAGE)[0], 302)

    def test_a_user_of_another_domain_is_refused(self):
        self.assertEqual(self.sign_in("bob@example.net")[0], 403)
        self.assertEqual(self.get(PAGE)[0], 302)

    def test_the_manual_shows_this_example(self):
        self.assertIn(EXAMPLE, (proxy.HERE.parents[2] / "docs/guides/edge.md").read_text())


provider.serve(DIRECTORY)
proxy.start_edge(DIRECTORY, PROGRAM, real_routes=["app-sso"])
start_oauth2_proxy()
unittest.main(argv=[""])
