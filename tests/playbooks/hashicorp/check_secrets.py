"""Checks `nomad.hide_secrets` and `consul.postgres_token` with the real Nomad and Consul.

Tasks run with the driver raw_exec. A stand-in for Docker only records the login of a pull.
"""

import base64
import json
import subprocess
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingUnixStreamServer

from hacluster_node.nomad.api import get, put, request, wait_until

NOMAD = ["python3", "-Bm", "hacluster_node.nomad.main"]
CONSUL = "/usr/local/sbin/hacluster-consul"
ENVIRONMENT = Path("/run/environment")
pull_logins = []


class Docker(BaseHTTPRequestHandler):
    def respond(self):
        if login := self.headers["X-Registry-Auth"]:
            pull_logins.append(json.loads(base64.urlsafe_b64decode(login)))
        self.send_response_only(404 if "/images/" in self.path else 200)
        self.end_headers()
        is_list = "networks" in self.path or "containers" in self.path
        self.wfile.write(b"[]" if is_list else b'{"Version": "26.1.5", "ApiVersion": "1.45"}')

    do_GET = do_POST = respond


def run(*command, text=""):
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def eventually(*command):
    wait_until(" ".join(command), 180, lambda: run(*command).returncode == 0)


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def submit(action, name, release="first"):
    """Plans or deploys a rendered job, whose task saves its environment and fails in the release `bad`."""
    job = json.loads(Path(name).read_text().replace(encoded("first"), encoded(release)))
    script = f"env >{ENVIRONMENT}; test $RELEASE != bad" + (" && exec sleep 600" if job["Type"] == "service" else "")
    job["TaskGroups"][0]["Tasks"][0] |= {"Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}}
    return run(*NOMAD, action, name, text=json.dumps(job)).stdout.strip()


def has_line(line):
    return line in ENVIRONMENT.read_text().splitlines()


def start_nomad():
    threading.Thread(target=ThreadingUnixStreamServer("/run/docker.sock", Docker).serve_forever, daemon=True).start()
    config = Path("/etc/nomad.d/nomad.hcl")
    raw_exec = 'plugin "raw_exec" {\nconfig {\nenabled = true\nno_cgroups = true\n}\n}\n'
    config.write_text(config.read_text().replace('= "docker"', '= "docker,raw_exec"') + raw_exec)
    subprocess.Popen(["nomad", "agent", "-config=/etc/nomad.d", "-log-level=warn"])
    eventually(*NOMAD, "apply-acl")
    eventually(*NOMAD, "check-client")
    assert get("nodes?resources=true")[0]["NodeResources"]["Cpu"]["CpuShares"] == 4321


def check_releases():
    assert not (output := submit("deploy", "app-web")), output
    assert has_line('TEXT=${node.datacenter} "<é>" \\ #1') and has_line("EMPTY=") and has_line("RELEASE=first")
    values = get("var/nomad/jobs/app-web")["Items"].values()
    assert encoded("first") in values and not any(value in request("GET", "job/app-web") for value in values)
    assert submit("plan", "app-web") == "[]"
    assert "running again" in (output := submit("deploy", "app-web", "bad")), output
    assert has_line("RELEASE=first")
    request("DELETE", "var/nomad/jobs/app-web")
    assert "without its variable" in run(*NOMAD, "report").stdout
    assert not (output := submit("deploy", "app-web", "second")), output
    assert has_line("RELEASE=second") and "drift" not in run(*NOMAD, "report").stdout


def check_batch_jobs():
    assert not submit("deploy", "migrate-web") and not submit("deploy", "migrate-web", "migration")
    assert has_line("RELEASE=migration")
    assert encoded("first") not in request("GET", "var/nomad/jobs/migrate-web")
    assert not submit("deploy", "job-cleanup", "periodic")
    put("job/job-cleanup/periodic/force", {})
    wait_until("the periodic run", 60, lambda: has_line("RELEASE=periodic"))
    wait_until("its end", 60, lambda: get("jobs?prefix=job-cleanup/")[0]["Status"] == "dead")


def check_pull_and_removal():
    output = run(*NOMAD, "deploy", "migrate-web", text=Path("migrate-web").read_text()).stdout
    assert pull_logins and pull_logins[0]["username"] == "lab", output
    assert pull_logins[0]["password"] not in request("GET", "job/migrate-web")
    for name in ("app-web", "migrate-web", "job-cleanup"):
        run(*NOMAD, "remove", name).check_returncode()
    assert not get("vars")


def check_consul():
    """Also starts from one token with which every agent can change every node, as an existing cluster has."""
    settings = json.loads(Path("/etc/hacluster/consul.json").read_text())
    tokens = settings | settings["nodes"][0] | {"shared_token": "11111111-2222-3333-4444-555555555555"}

    def register(token, node, **service):
        entry = json.dumps({"Node": node, "Address": "192.168.15.101", **service})
        url = "http://127.0.0.1:8500/v1/catalog/register"
        return ["curl", "-f", "-XPUT", "-d", entry, url, "--oauth2-bearer", tokens[token]]

    def create(kind, *options):
        run("consul", "acl", kind, "create", f"-token={tokens['management_token']}", *options).check_returncode()

    subprocess.Popen(["consul", "agent", "-config-dir=/etc/consul.d", "-log-level=err"])
    eventually(CONSUL, "apply-acl")
    create("policy", "-name=hacluster-agent", '-rules=node_prefix "" { policy = "write" }')
    create("token", "-description=hacluster-agent", "-policy-name=hacluster-agent", f"-secret={tokens['shared_token']}")
    eventually(*register("shared_token", "other"))
    removed, own = "hacluster-agent-removed", "hacluster-postgres-exporter"
    for name, description in ((removed, "Managed by hacluster"), (own, "The user's")):
        create("policy", f"-name={name}", f"-description={description}", '-rules=operator = "read"')
        create("token", f"-description={name}", f"-policy-name={name}")
    for command in ("apply-acl", "check-acl", "check-federation"):
        eventually(CONSUL, command)
    for kind in ("policy", "token"):
        listed = run("consul", "acl", kind, "list", f"-token={tokens['management_token']}").stdout
        assert own in listed and removed not in listed, kind
    for token in ("shared_token", "agent_token", "postgres_token", "service_token"):
        assert run(*register(token, "another")).returncode, token
        primary = register(token, "node1", Service={"Service": "pg-primary"})
        assert (run(*primary).returncode == 0) == (token == "postgres_token"), token
    run(*register("agent_token", "node1", NodeMeta={"changed": "yes"})).check_returncode()
    eventually("sh", "-c", "consul catalog services -node=node1 | grep pg-primary")


check_consul()
start_nomad()
check_releases()
check_batch_jobs()
check_pull_and_removal()
