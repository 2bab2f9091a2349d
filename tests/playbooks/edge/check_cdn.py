"""Sends requests to an edge with `trusted_proxies_only`: check_cdn.py DIRECTORY PROGRAM.

DIRECTORY holds the files that are rendered for cdn.toml.
"""

import http.client
import ssl
import sys
import unittest
from pathlib import Path

import proxy
import servers

DIRECTORY, PROGRAM = Path(sys.argv[1]), sys.argv[2]
CDN, STRANGER, NODE = "127.0.0.9", "127.0.0.2", "192.168.15.102"
CHALLENGE = "/.well-known/acme-challenge/token"


def status(source, host="a.example.org", path="/", headers=None, method="GET", is_tls=True):
    options = {"timeout": 30, "source_address": (source, 0)}
    if is_tls:
        connection = http.client.HTTPSConnection("127.0.0.1", context=ssl._create_unverified_context(), **options)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", **options)
    connection.request(method, path, headers={"Host": host, **(headers or {})})
    result = connection.getresponse().status
    connection.close()
    return result


class Origin(unittest.TestCase):
    def test_the_cdn_and_the_nodes_are_served(self):
        for source in [CDN, NODE, "127.0.0.1"]:
            self.assertEqual(status(source, headers={"X-Forwarded-For": "203.0.113.9"}), 200, source)
            self.assertIn(status(source, is_tls=False), [301, 308], source)

    def test_other_clients_are_refused_before_any_http_option(self):
        preflight = {"Origin": "https://b.example", "Access-Control-Request-Method": "PUT"}
        for name in ["a", "www", "login", "wiki"]:
            self.assertEqual(status(STRANGER, f"{name}.example.org"), 403, name)
        self.assertEqual(status(STRANGER, headers=preflight, method="OPTIONS"), 403)
        self.assertEqual(status(STRANGER, is_tls=False), 403)

    def test_a_header_does_not_make_a_client_the_cdn(self):
        headers = {"X-Forwarded-For": CDN, "X-Real-IP": CDN, "Forwarded": f"for={CDN}"}
        self.assertEqual(status(STRANGER, headers=headers), 403)

    def test_a_challenge_from_anywhere_reaches_only_certbot(self):
        self.assertEqual(status(STRANGER, path=CHALLENGE), 403)
        self.assertEqual(status(STRANGER, path=CHALLENGE, is_tls=False), 200)

    def test_forward_authentication_works_behind_the_cdn(self):
        self.assertEqual(status(CDN, "wiki.example.org"), 302)
        self.assertEqual(status(CDN, "wiki.example.org", headers={"Cookie": "session=ann"}), 200)

    def test_the_health_checks_pass(self):
        for url in ["http://127.0.0.1:8406/ping", "http://192.168.15.101:8405/metrics"]:
            self.assertEqual(proxy.edge.curl("--interface", STRANGER, url).returncode, 0, url)
        self.assertEqual(proxy.edge.differences(), [])


servers.serve("certbot", 8402)
proxy.start_edge(DIRECTORY, PROGRAM)
unittest.main(argv=[""])
