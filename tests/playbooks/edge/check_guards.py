"""Tests the checks of hacluster-edge. Needs its own network namespace."""

import json
import tempfile
import unittest
from pathlib import Path

import servers
from proxy import edge, make_certificate


class Guards(unittest.TestCase):
    def setUp(self):
        self.directory = edge.RUNTIME = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def bundle(self, *names):
        (self.directory / "all.pem").write_text("".join((self.directory / name).read_text() for name in names))
        return self.directory / "all.pem"

    def test_certificate_errors_name_their_cause(self):
        ca = self.directory / "ca"
        make_certificate(ca, "ca")
        make_certificate(self.directory / "other", "health.example.org")
        make_certificate(self.directory / "own", "*.example.org", "-CA", f"{ca}.crt", "-CAkey", f"{ca}.key")
        edge.check_certificate(self.bundle("own.crt", "ca.crt", "own.key"), "*.example.org", "a.example.org")
        for files, cause in [
            (["ca.crt", "own.crt", "own.key"], "wrong order"),
            (["own.crt", "ca.crt", "other.key"], "does not belong"),
            (["other.crt", "other.key"], r"does not cover \*"),
        ]:
            with self.assertRaisesRegex(edge.Failure, cause):
                edge.check_certificate(self.bundle(*files), "*.example.org")

    def test_an_outdated_template_cannot_drop_authentication(self):
        for key, value in [("basic_auth", {"ann": "secret://ann"}), ("forward_auth", "http://login/")]:
            with self.assertRaisesRegex(edge.Failure, key):
                edge.check_authentication({"routes": [{"name": "app-a", "options": {key: value}}]}, "backend app-a")

    def test_an_upgrade_does_not_take_a_server_out_that_only_redirected(self):
        def redirect_http(handler):
            is_https = handler.headers["X-Forwarded-Proto"] == "https"
            handler.respond(301 if not is_https else 200 if handler.path == "/up" else 404)

        servers.Handler.do_GET = redirect_http
        servers.serve("a", 8000)
        old = {"name": "app-a", "names": ["a.example.org"], "health": "/", "upstreams": ["127.0.0.1:8000"]}
        (self.directory / "edge.json").write_text(json.dumps({"routes": [old]}))

        def upgrade(health):
            new = old | {"host": "a.example.org", "health": health}
            (self.directory / "new.json").write_text(json.dumps({"routes": [new]}))
            edge.check_settings(self.directory / "new.json")

        with self.assertRaisesRegex(edge.Failure, "X-Forwarded-Proto"):
            upgrade("/")
        upgrade("/up")


unittest.main()
