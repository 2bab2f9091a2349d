"""Sends requests to the applications of apps.toml through a real proxy: check_requests.py KIND DIRECTORY PROGRAM.

KIND is "traefik", "haproxy" or "ingress", and DIRECTORY holds the rendered files.
"""

import base64
import http.client
import json
import re
import ssl
import subprocess
import sys
import time
import tomllib
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import proxy
import servers

KIND, DIRECTORY, PROGRAM = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
TLS = ssl._create_unverified_context()
TRUSTED_PROXY = "127.0.0.9"
ANN = {"Cookie": "session=ann"}


def connect(source="127.0.0.1"):
    return http.client.HTTPSConnection("127.0.0.1", PORT, timeout=30, context=TLS, source_address=(source, 0))


def request(host, path="/", headers=None, method="GET", body=None, source="127.0.0.1"):
    """Returns the response with its `text`. A host without a dot is below example.org."""
    connection = connect(source)
    connection.request(method, path, body, {"Host": host if "." in host else f"{host}.example.org", **(headers or {})})
    response = connection.getresponse()
    response.text = response.read().decode()
    connection.close()
    return response


def received(*arguments, **options):
    """Returns the application's description of a request that must succeed."""
    response = request(*arguments, **options)
    assert response.status == 200, (response.status, response.text)
    return json.loads(response.text)


def identity(description):
    return sorted(
        (name, value) for name, value in description["headers"] if name.startswith(("remote", "x-email", "x-internal"))
    )


def wait_until(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class EveryProxy(unittest.TestCase):
    def test_an_exact_name_wins_over_a_wildcard(self):
        for host, app in [("a", "site"), ("example.org", "site"), ("b", "tenants"), ("B-2.Example.org:443", "tenants")]:
            self.assertEqual(received(host)["app"], app, host)

    def test_a_wildcard_stands_for_one_label(self):
        for host in ["a.b.example.org", "bexample.org", "b.example.org.example.net", "b.examplexorg"]:
            self.assertEqual(request(host).status, 404, host)

    def test_a_redirect_keeps_the_path_the_query_and_the_method(self):
        for host, method, status in [("www", "GET", 301), ("OLD.example.net:443", "GET", 301), ("www", "POST", 308)]:
            response = request(host, "/a%20b/?c=%2F&d=$1", method=method)
            location = "https://example.org/a%20b/?c=%2F&d=$1"
            self.assertEqual((response.status, response.headers["Location"]), (status, location))
        self.assertEqual(request("www").headers["Location"], "https://example.org/")

    def test_the_response_timeout_applies_to_one_application(self):
        self.assertEqual(request("slow", "/sleep").status, 504)
        self.assertEqual(request("a", "/sleep").status, 200)

    def test_a_slow_upload_arrives(self):
        def body():
            for _ in range(4):
                yield b"x" * 100_000
                time.sleep(0.2)

        self.assertEqual(
            received("a", headers={"Content-Length": 400_000}, method="POST", body=body())["size"], 400_000
        )

    def test_an_upload_ends_after_the_upload_timeout(self):
        connection, start = connect(), time.monotonic()
        connection.request("POST", "/", b"x", {"Host": "b.example.org", "Content-Length": 2})
        self.assertGreaterEqual(connection.getresponse().status, 400)
        self.assertGreater(time.monotonic() - start, 3.5)
        connection.close()

    def burst(self, **options):
        with ThreadPoolExecutor(4) as pool:
            return sorted({*pool.map(lambda _: request("limited", **options).status, range(20))})

    def test_the_rate_limit_applies_to_each_client(self):
        def client(number):
            if KIND == "ingress":
                return {"source": f"127.0.1.{number}"}
            return {"source": TRUSTED_PROXY, "headers": {"X-Forwarded-For": f"203.0.113.9, 192.0.2.{number}"}}

        self.assertEqual(self.burst(**client(1)), [200, 429])
        self.assertEqual(request("limited", **client(2)).status, 200)
        # Refused requests do not prolong the limit.
        wait_until(lambda: request("limited", **client(1)).status == 200)

    def test_a_client_cannot_choose_its_address_for_the_rate_limit(self):
        statuses = (request("limited", headers={"X-Forwarded-For": f"198.51.100.{n}"}).status for n in range(50))
        self.assertIn(429, statuses)

    def test_cors_allows_only_the_listed_origins(self):
        for origin, allowed in [("https://a.example",) * 2, ("https://b.example",) * 2, ("https://c.example", None)]:
            preflight = request(
                "api", headers={"Origin": origin, "Access-Control-Request-Method": "PUT"}, method="OPTIONS"
            )
            self.assertEqual((preflight.status, preflight.headers["Access-Control-Max-Age"]), (200, "3600"))
            self.assertIn("PUT", preflight.headers["Access-Control-Allow-Methods"])
            response = request("api", headers={"Origin": origin})
            for headers in (preflight.headers, response.headers):
                self.assertEqual(headers["Access-Control-Allow-Origin"], allowed)
                self.assertEqual(headers["Access-Control-Allow-Credentials"], "true")
            self.assertEqual(response.headers["Vary"], "Origin")

    def test_security_headers(self):
        names = ["Strict-Transport-Security", "X-Content-Type-Options", "X-Frame-Options", "Referrer-Policy"]
        expected = ["max-age=31536000", "nosniff", "SAMEORIGIN", "strict-origin-when-cross-origin"]
        self.assertEqual([*map(request("api").headers.get, names)], expected)
        self.assertEqual([*map(request("a").headers.get, names)], [None] * 4)

    def test_a_cookie_keeps_a_client_on_its_instance(self):
        first = request("api")
        cookie, *attributes = first.headers.get_all("Set-Cookie")[-1].split("; ")
        self.assertLessEqual({"HttpOnly", "Secure", "SameSite=Lax"}, set(attributes))
        addresses = {received("api", headers={"Cookie": cookie})["address"] for _ in range(4)}
        self.assertEqual(addresses, {json.loads(first.text)["address"]})

    def test_basic_authentication(self):
        passwords = json.loads((DIRECTORY / "passwords.json").read_text())
        wrong = [{}, basic("ann", ""), basic("ann", passwords["bob"]), basic("eve", passwords["ann"])]
        for host in ["staging", "pr-1.staging.example.org"]:
            for headers in [*wrong, basic("bob@b.example", passwords["bob"][:-1])]:
                response = request(host, headers=headers)
                challenge = 'Basic realm="app-staging"'
                self.assertEqual((response.status, response.headers["WWW-Authenticate"]), (401, challenge))
            for headers in [basic("ann", passwords["ann"]), basic("bob@b.example", passwords["bob"])]:
                self.assertNotIn("authorization", dict(received(host, headers=headers)["headers"]))

    def test_the_authentication_server_learns_the_real_request(self):
        forged = {f"X-Forwarded-{name}": "forged" for name in ["Host", "Uri", "Method", "Proto", "For", "Prefix"]}
        for host, path in [("wiki", "/verify?realm=wiki&rd=https://login.example.org/%2F"), ("admin", "/verify")]:
            self.assertEqual(received(host, "/a?b=c", ANN | forged, "POST", "x" * 100_000)["size"], 100_000)
            seen = servers.auth_request
            values = [seen[f"x-forwarded-{name}"].split(",")[0] for name in ["host", "uri", "method", "proto", "for"]]
            self.assertEqual(values, [f"{host}.example.org", "/a?b=c", "POST", "https", "127.0.0.1"])
            self.assertEqual(seen["path"], path)
            self.assertNotIn("forged", seen.values())

    def test_only_the_authentication_server_sets_the_identity(self):
        forged = dict.fromkeys(["Remote-User", "remote_user", "Remote.User", "REMOTE-EMAIL"], "forged")
        expected = [("remote-groups", "a"), ("remote-groups", "b"), ("remote-user", "ann")]
        self.assertEqual(identity(received("wiki", headers=ANN | forged)), expected)
        self.assertEqual(identity(received("wiki", headers={"Cookie": "session=guest"} | forged)), [])
        listed = identity(received("admin", headers=ANN | forged | {"X-Email": "forged"}))
        self.assertEqual(listed, [*expected, ("x-email", "a@b")])

    def test_well_known_identity_headers_need_not_be_listed(self):
        forged = dict.fromkeys(
            ["Remote-User", "X-Auth-Request-Email", "x_auth_request_user", "X-Forwarded-User"], "forged"
        )
        for host in ["wiki", "admin"]:
            headers = received(host, headers={"Cookie": "session=guest", "X-Other": "forged"} | forged)["headers"]
            self.assertEqual([name for name, value in headers if value == "forged"], ["x-other"])

    def test_the_client_gets_the_refusal_of_the_authentication_server(self):
        for host in ["wiki", "admin"]:
            response = request(host, headers={"Remote-User": "ann"})
            self.assertEqual((response.status, response.headers["Location"], response.text), (302, "/start", "log in"))
            self.assertEqual(response.headers.get_all("Set-Cookie"), ["a=1", "b=2"])
            response = request(host, headers={"Cookie": "session=banned"})
            self.assertEqual((response.status, response.text), (403, "banned"))
            self.assertEqual(request(host, headers={"Cookie": "session=long"}).status, 401)
            self.assertEqual(request(host, method="HEAD").status, 302)

    def test_forward_authentication_fails_closed(self):
        self.assertIn(request("orphan", headers=ANN).status, [500, 503])
        for host in ["wiki", "admin"]:
            self.assertIn(request(host, headers={"Cookie": "session=crash"}).status, [500, 502])
        self.assertIn(request("admin.example.org,wiki.example.org", headers=ANN).status, [400, 404])

    def test_forward_authentication_over_http2(self):
        def status(*options):
            command = ["curl", "-qsk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_version} %{http_code}"]
            target = ["--connect-to", f"::127.0.0.1:{PORT}", "https://wiki.example.org/a?b=c"]
            return subprocess.check_output([*command, *options, *target], text=True)

        self.assertEqual((status(), status("-b", "session=ann")), ("2 302", "2 200"))
        self.assertEqual(servers.auth_request["x-forwarded-uri"], "/a?b=c")


class Edge(EveryProxy):
    def test_the_metrics_of_an_application_are_private(self):
        for path in ["/metrics", "/metrics/a?b", "//Metrics", "/a/../metrics", "/%6detrics", "/metrics;a"]:
            self.assertEqual(request("measured", path).status, 404, path)
        self.assertEqual([request("measured", path).status for path in ["/metrics2", "/a/metrics"]], [200, 200])

    def test_both_servers_get_the_same_client_address(self):
        names = ["X-Real-IP", "x_real_ip", "X_Forwarded_For", "X-Forwarded_For", "Forwarded"]
        sent = ANN | dict.fromkeys(names, "10.9.9.9") | {"X-Forwarded-For": "203.0.113.9"}

        def addresses(headers):
            return [
                (name, value) for name, value in headers if re.fullmatch("x.real.ip|x.forwarded.for|forwarded", name)
            ]

        for source, expected in [("127.0.0.2", "127.0.0.2"), (TRUSTED_PROXY, f"203.0.113.9, {TRUSTED_PROXY}")]:
            for host in ["wiki", "admin", "a"]:
                for seen in [received(host, headers=sent, source=source)["headers"], servers.auth_request.items()]:
                    self.assertEqual(addresses(seen), [("x-forwarded-for", expected)], host)

    def test_a_client_behind_a_proxy_cannot_choose_the_rule_of_the_authentication_server(self):
        forged = {f"X-Forwarded-{name}": "forged" for name in ["Host", "Uri", "Method", "Proto", "Prefix", "Port"]}
        received("wiki", "/a", ANN | forged | {"X_Forwarded_Host": "forged"}, source=TRUSTED_PROXY)
        self.assertNotIn("forged", servers.auth_request.values())
        self.assertEqual(servers.auth_request["x-forwarded-host"], "wiki.example.org")

    def test_own_security_headers_are_kept_or_their_loss_is_reported(self):
        headers, settings = request("api", "/strict").headers, proxy.edge.read_settings()
        lost = [name.lower() for name, value in servers.STRICT_HEADERS.items() if headers.get_all(name) != [value]]
        self.assertEqual(len(lost), 0 if KIND == "haproxy" else 2)
        settings["routes"] = [route | {"health": "/strict"} for route in settings["routes"]]
        reported = proxy.edge.replaced_headers(settings, {one["name"]: one["upstreams"] for one in settings["routes"]})
        self.assertEqual(reported, {"app-api": lost} if lost else {})

    def test_a_name_can_end_with_a_dot(self):
        self.assertEqual([received(f"{name}.example.org.")["app"] for name in "ab"], ["site", "tenants"])

    def test_a_health_check_looks_like_a_request(self):
        wait_until(lambda: {"site", "tenants"} <= servers.health_checks.keys())
        for app, host in [("site", "example.org"), ("tenants", "health.example.org")]:
            headers = servers.health_checks[app]
            self.assertEqual((headers["Host"], headers["X-Forwarded-Proto"]), (host, "https"))

    def test_a_route_can_have_many_names(self):
        for number in (1, 50, 70):
            self.assertEqual(received(f"s{number}.example.net")["app"], "many")

    def test_an_exact_name_wins_over_a_longer_path(self):
        self.assertEqual([received(host, "/files/x")["app"] for host in "ab"], ["site", "files"])

    def test_forward_authentication_avoids_an_unhealthy_instance(self):
        servers.unhealthy.add(("login", "192.168.15.101"))
        self.addCleanup(servers.unhealthy.clear)
        wait_until(lambda: len(proxy.edge.healthy_upstreams(proxy.edge.read_settings())["app-login"]) == 1)
        self.assertEqual({request("wiki", headers=ANN).status for _ in range(6)}, {200})
        self.assertEqual(servers.auth_request["host"], "login.example.org")


class HAProxy(Edge):
    def test_an_error_in_lua_fails_closed(self):
        proxy.edge.send_haproxy_command("/run/edge/admin.sock", "disable frontend admin", timeout=3)
        self.addCleanup(proxy.edge.send_haproxy_command, "/run/edge/admin.sock", "enable frontend admin", timeout=3)
        self.assertEqual(request("wiki", headers=ANN).status, 500)


servers.serve("auth", 9091)
if KIND == "ingress":
    apps = tomllib.loads((proxy.HERE / "apps.toml").read_text())["app"]
    PORT = proxy.start_ingress(DIRECTORY, PROGRAM, [app["name"] for app in apps])
else:
    PORT = proxy.start_edge(DIRECTORY, PROGRAM)
unittest.main(argv=["", {"ingress": "EveryProxy", "traefik": "Edge", "haproxy": "HAProxy"}[KIND]])
