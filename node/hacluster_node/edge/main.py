"""Loads the edge's routes and certificate into its proxy, and reads them back.

The proxy reads only the copies in /run/hacluster-edge, which `prepare` makes from the files in /etc/hacluster/edge.
A changed file therefore takes effect at a reload, and that reload fails unless the proxy then serves the change.
"""

import csv
import hashlib
import json
import os
import re
import signal
import socket
import ssl
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from hacluster_node.common import Failure, Json, attempts, capture, exit_on, read_object, write_durably
from hacluster_node.network import accepts_connections, curl, send_haproxy_command

CONFIG = Path("/etc/hacluster/edge")
STATE = Path("/var/lib/hacluster-edge")
RUNTIME = Path("/run/hacluster-edge")
VERIFY_SECONDS = 20
CURL_TIMED_OUT = 28
CERTIFICATE = re.compile("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)
# `apply` requests a new certificate if the renewal timer has left less validity than this.
MIN_VALID_SECONDS = 86400
SECURITY_HEADERS = {
    "strict-transport-security": "max-age=31536000",
    "x-frame-options": "sameorigin",
    "referrer-policy": "strict-origin-when-cross-origin",
}

Settings = Json


def read_settings(path: Path = CONFIG / "edge.json") -> Settings:
    return read_object(path)


def install(path: Path, text: str, mode: int = 0o640) -> None:
    write_durably(path, text, mode, group="edge")


def first_certificate(pem: str) -> bytes:
    match = CERTIFICATE.search(pem)
    return ssl.PEM_cert_to_DER_cert(match[0]) if match else b""


def served_certificate(name: str) -> bytes | None:
    # The caller compares the certificate itself, so the chain is not verified.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with (
        socket.create_connection(("127.0.0.1", 443), 3) as plain,
        context.wrap_socket(plain, server_hostname=name.replace("*", "health")) as tls,
    ):
        return tls.getpeercert(binary_form=True)


def is_key_of(certificate: str, key_path: str | Path) -> bool:
    import tempfile

    with tempfile.NamedTemporaryFile("w") as file:
        file.write(certificate + "\n")
        file.flush()
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(file.name, key_path, password=lambda: "")
        except ssl.SSLError:
            return False
    return True


def check_certificate(path: str | Path, *names: str) -> None:
    """Fails unless the file holds a current certificate for all names, and its key."""
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(path, password=lambda: "")
    except ssl.SSLError as error:
        if any(is_key_of(later, path) for later in CERTIFICATE.findall(Path(path).read_text(errors="replace"))[1:]):
            raise Failure("the chain is in the wrong order: put the server's certificate first, then its CAs") from None
        if error.reason == "KEY_VALUES_MISMATCH":
            raise Failure("the private key does not belong to the certificate") from None
        raise Failure("expected a certificate and its unencrypted private key in PEM format") from None
    if capture("openssl", "x509", "-noout", "-checkend", "0", "-in", path).returncode:
        raise Failure("the certificate has expired")
    for name in names:
        if "does match" not in capture("openssl", "x509", "-noout", "-checkhost", name, "-in", path).stdout:
            raise Failure(f"the certificate does not cover {name}")


def is_serving(route: Settings, upstream: str) -> bool:
    if route["health"]:
        headers = ["-H", f"Host: {route.get('host', route['names'][0])}"]
        # A route without `host` comes from an earlier release, whose health checks had no forwarded protocol.
        headers += ["-H", "X-Forwarded-Proto: https"] if "host" in route else []
        return curl("-o", "/dev/null", *headers, upstream + route["health"]).returncode == 0
    address, port = upstream.split(":")
    return accepts_connections(address, int(port))


def follows_project(old: Settings, new: Settings) -> bool:
    """Returns whether the route moves with a Compose project, which starts only after its old node has stopped."""
    moves = re.findall(r"(\S+)>(\S+):(\d+)-(\d+)", os.environ.get("MOVES", ""))
    return any(
        address == source and int(first) <= int(port) <= int(last) and f"{target}:{port}" in new["upstreams"]
        for address, port in (upstream.split(":") for upstream in old["upstreams"])
        for source, target, first, last in moves
    )


def check_settings(path: str) -> None:
    """Rejects a change that would leave a working [[route]] without a healthy upstream."""
    if not (RUNTIME / "edge.json").exists():
        return
    loaded = {route["name"]: route for route in read_settings(RUNTIME / "edge.json")["routes"]}
    for new in read_settings(Path(path))["routes"]:
        old = loaded.get(new["name"], new)
        is_upgrade = "host" not in old and (old["upstreams"], old["health"]) == (new["upstreams"], new["health"])
        if old == new or follows_project(old, new) or not (is_upgrade or new["name"].startswith("route-")):
            continue
        is_new_serving = any(is_serving(new, upstream) for upstream in new["upstreams"])
        if is_new_serving or not any(is_serving(old, upstream) for upstream in old["upstreams"]):
            continue
        kind, _, name = new["name"].partition("-")
        if is_upgrade:
            raise Failure(
                f"the {kind} {name} works now, but fails a health check with `X-Forwarded-Proto: https` and "
                f"`Host: {new['host']}`; set `health` to a path that returns 200"
            )
        upstreams = ", ".join(new["upstreams"])
        raise Failure(f"the route {name} works now, but none of its new upstreams is healthy: {upstreams}")


def check_authentication(settings: Settings, config: str) -> None:
    """Rejects a configuration that would serve a protected route to everybody."""
    for route in settings["routes"]:
        for key in ("basic_auth", "forward_auth"):
            if route["options"].get(key) and f"{route['name']}_{key.replace('_', '-')}" not in config:
                raise Failure(f"the proxy would ignore `{key}` of {route['name']}; update your copy of templates/edge")


def certificate_pem(settings: Settings) -> str:
    if settings["certificate"] == "provided":
        return (CONFIG / "provided.crt").read_text()
    if settings["acme"] and (STATE / "issued.pem").exists():
        return (STATE / "issued.pem").read_text()
    return (CONFIG / "cluster.crt").read_text() + (CONFIG / "cluster.key").read_text()


def proxy_config(settings: Settings) -> tuple[str, str]:
    """Returns the proxy's configuration, and a marker in it that changes with the configuration or certificate."""
    text = (CONFIG / ("routes.json" if settings["proxy"] == "traefik" else "haproxy.cfg")).read_text()
    marker = "loaded-" + hashlib.sha256(text.encode() + first_certificate(certificate_pem(settings))).hexdigest()[:16]
    if settings["proxy"] == "haproxy":
        return f"{text}\nbackend {marker}\n", marker
    config = json.loads(text)
    config["http"]["middlewares"][marker] = {"retry": {"attempts": 1}}
    return json.dumps(config, indent=2), marker


def prepare() -> None:
    settings = read_settings()
    config, _ = proxy_config(settings)
    check_authentication(settings, config)
    (RUNTIME / "traefik").mkdir(parents=True, exist_ok=True)
    install(RUNTIME / "tls.pem", certificate_pem(settings))
    install(RUNTIME / ("traefik/routes.yml" if settings["proxy"] == "traefik" else "haproxy.cfg"), config)
    install(RUNTIME / "edge.json", json.dumps(settings))


def query_traefik() -> Any:
    response = curl("http://127.0.0.1:8406/api/rawdata")
    if response.returncode == CURL_TIMED_OUT:
        raise TimeoutError(response.stdout.strip())
    if response.returncode:
        raise OSError(response.stdout.strip())
    return json.loads(response.stdout)


def query_haproxy() -> list[dict[str, str]]:
    return list(csv.DictReader(send_haproxy_command("/run/edge/admin.sock", "show stat", timeout=3).splitlines()))


def traefik_differences(config: str, marker: str) -> list[str]:
    loaded = query_traefik()
    if f"{marker}@file" not in loaded.get("middlewares", {}):
        return ["Traefik has not loaded the routes in /etc/hacluster/edge/routes.json"]
    expected = {f"{name}@file" for name in json.loads(config)["http"]["routers"]}
    routers = {name: router for name, router in loaded["routers"].items() if name.endswith("@file")}
    found = [f"Traefik has no router {name}" for name in sorted(expected - routers.keys())]
    found += [f"Traefik has the unmanaged router {name}" for name in sorted(routers.keys() - expected)]
    errors = {name: "; ".join(router["error"]) for name, router in routers.items() if router.get("error")}
    return found + [f"Traefik rejects the router {name}: {error}" for name, error in errors.items()]


def differences(*, raise_timeout: bool = False) -> list[str]:
    """Compares the routes and the certificate that the proxy serves with the files."""
    settings = read_settings()
    config, marker = proxy_config(settings)
    try:
        if settings["proxy"] == "traefik":
            found = traefik_differences(config, marker)
        else:
            is_loaded = any(row["# pxname"] == marker for row in query_haproxy())
            found = [] if is_loaded else ["HAProxy has not loaded /etc/hacluster/edge/haproxy.cfg"]
        if not found and served_certificate(settings["names"][0]) != first_certificate(certificate_pem(settings)):
            found.append("the proxy serves another certificate")
    except OSError as error:
        if raise_timeout and isinstance(error, TimeoutError):
            raise
        return [f"the proxy does not respond: {error}"]
    return found


def print_differences() -> None:
    # A busy proxy may have the right routes, and a reload would add to its load.
    for difference in differences(raise_timeout=True):
        print(difference)


def verify() -> None:
    for _ in attempts(VERIFY_SECONDS, 0.2):
        if not (found := differences()):
            return
        if " rejects " in found[-1]:
            break
    raise Failure("\n".join(found))


def reload() -> None:
    settings = read_settings()
    if settings["certificate"] == "provided":
        check_certificate(CONFIG / "provided.crt", *settings["names"])
    if settings["proxy"] == "haproxy":
        result = capture("haproxy", "-c", "-f", CONFIG / "haproxy.cfg")
        if result.returncode:
            raise Failure(result.stdout)
    prepare()
    if settings["proxy"] == "haproxy":
        os.kill(int(os.environ["MAINPID"]), signal.SIGUSR2)
    verify()


def has_certificate(server: str, *names: str) -> None:
    if json.loads((STATE / "issued.json").read_bytes()) != {"server": server, "names": list(names)}:
        raise Failure("the certificate has other names or another issuer")
    path = STATE / "issued.crt"
    if capture("openssl", "x509", "-noout", "-checkend", str(MIN_VALID_SECONDS), "-in", path).returncode:
        raise Failure("the certificate expires within a day")


def renew() -> None:
    """Requests a certificate if the names have changed or Certbot considers it due, and loads it."""
    settings = read_settings()
    acme, directory = settings["acme"], STATE / "certbot"
    STATE.mkdir(exist_ok=True)
    STATE.chmod(0o755)
    if acme["has_own_ca"]:
        os.environ["REQUESTS_CA_BUNDLE"] = str(CONFIG / "acme-ca.crt")
    # Certbot would keep a certificate from another CA if the name stayed the same.
    name = hashlib.sha256(acme["server"].encode()).hexdigest()[:16]
    command = ["certbot", "certonly", "--non-interactive", "--agree-tos", "--keep-until-expiring"]
    command += ["--renew-with-new-domains", f"--cert-name={name}", f"--server={acme['server']}"]
    command += [f"--config-dir={directory}", f"--work-dir={directory}/work", f"--logs-dir={directory}/logs"]
    domains = ",".join(acme.get("names", settings["names"]))
    result = capture(*command, "--max-log-backups=10", f"--domains={domains}", *acme["options"])
    if result.returncode:
        noise = ("Saving debug log", "Ask for help", "Hint:")
        lines = [line for line in result.stdout.splitlines() if line.strip() and not line.startswith(noise)]
        raise Failure("\n".join([*lines, f"no certificate was issued; the log is in {directory}/logs"]))
    chain, key = ((directory / "live" / name / file).read_text() for file in ("fullchain.pem", "privkey.pem"))
    install(STATE / "issued.pem", chain + key, 0o600)
    if differences() and capture("systemctl", "reload", "edge.service").returncode:
        raise Failure("the proxy did not load the new certificate; see `hacluster logs edge`")
    # keepalived prefers a node that has this file, so it is written after the proxy serves the certificate.
    install(STATE / "issued.crt", chain, 0o644)
    install(STATE / "issued.json", json.dumps({"server": acme["server"], "names": settings["names"]}), 0o644)


def healthy_upstreams(settings: Settings) -> dict[str, list[str]]:
    if settings["proxy"] == "haproxy":
        rows = [row for row in query_haproxy() if row["type"] == "2" and row["status"].startswith("UP")]
        return {r["name"]: [row["svname"] for row in rows if row["# pxname"] == r["name"]] for r in settings["routes"]}
    services, healthy = query_traefik()["services"], {}
    for route in settings["routes"]:
        states = services.get(f"{route['name']}@file", {}).get("serverStatus", {})
        # Without a health check, Traefik reports every upstream as up.
        up = [upstream for upstream in route["upstreams"] if states.get(f"http://{upstream}") == "UP"]
        healthy[route["name"]] = [upstream for upstream in up if route["health"] or is_serving(route, upstream)]
    return healthy


def replaced_headers(settings: Settings, healthy: dict[str, list[str]]) -> dict[str, list[str]]:
    """Returns, by route, the server's own security headers that Traefik replaces with other values."""
    found = {}
    for route in settings["routes"] if settings["proxy"] == "traefik" else []:
        for upstream in healthy[route["name"]][:1] if route["options"].get("security_headers") else []:
            request = ["-H", f"Host: {route.get('host', route['names'][0])}", "-H", "X-Forwarded-Proto: https"]
            head = curl("-m1", "-D-", "-o", "/dev/null", *request, upstream + (route["health"] or route["path"])).stdout
            own = re.findall(r"(?m)^([\w-]+): *(.*?)\s*$", head.lower())
            if names := [name for name, value in own if SECURITY_HEADERS.get(name, value) != value]:
                found[route["name"]] = names
    return found


def report() -> None:
    """Prints the state that `hacluster status` shows."""
    settings = read_settings(RUNTIME / "edge.json")
    end = capture("openssl", "x509", "-noout", "-enddate", "-in", RUNTIME / "tls.pem").stdout.strip().partition("=")[2]
    healthy = healthy_upstreams(settings)
    state = {
        "healthy_upstreams": healthy,
        "replaced_headers": replaced_headers(settings, healthy),
        "valid_days": int((ssl.cert_time_to_seconds(end) - time.time()) // 86400),
        "is_placeholder": bool(settings["acme"]) and not (STATE / "issued.pem").exists(),
    }
    print(json.dumps(state))


COMMANDS: dict[str, Callable[..., None]] = {
    "check-certificate": check_certificate,
    "check-settings": check_settings,
    "differences": print_differences,
    "has-certificate": has_certificate,
    "prepare": prepare,
    "reload": reload,
    "renew": renew,
    "report": report,
    "verify": verify,
}

if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in COMMANDS:
        sys.exit(f"usage: hacluster-edge {'|'.join(COMMANDS)} [ARGUMENT...]")
    os.umask(0o022)
    with exit_on(Failure, OSError, json.JSONDecodeError):
        COMMANDS[sys.argv[1]](*sys.argv[2:])
