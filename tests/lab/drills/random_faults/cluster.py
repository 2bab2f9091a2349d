"""The lab's cluster, as the rounds of faults see it."""

import json
import ssl
import subprocess
import time
import tomllib
import urllib.request
from contextlib import closing, suppress
from os import environ
from pathlib import Path

import psycopg2

INVENTORY = Path(environ["HACLUSTER_FILE"])
TABLES = tomllib.loads(INVENTORY.read_text())
MEMBERS = [*TABLES["node"], *([TABLES["truenas"]] if "truenas" in TABLES else [])]
ADDRESSES = {member["name"]: member["address"] for member in MEMBERS}
VIP = TABLES["vip"]["database"]


def run(*command, check=True, timeout=120):
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout)
    assert not (check and result.returncode), f"{command}: {result.stdout}{result.stderr}"
    return result


def on(node, script, check=True):
    return run("lab", "enter", node, "sh", "-ec", f"cd /; {script}", check=check).stdout


def hacluster(*arguments, check=False):
    return run("hacluster", *arguments, check=check, timeout=600)


LOGIN = {"user": "app", "password": hacluster("output", "postgres.app.password", check=True).stdout.strip()}
TLS = ssl.create_default_context(cadata=hacluster("output", "ca_certificate", check=True).stdout)
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=TLS))


def patroni(node, path):
    with suppress(OSError), OPENER.open(f"https://{ADDRESSES[node]}:8008/{path}", timeout=1) as response:
        return json.load(response)
    return {}


def sql(statement, host=VIP):
    with closing(psycopg2.connect(host=host, connect_timeout=3, tcp_user_timeout=9000, **LOGIN)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def wait_for(condition, seconds):
    """Returns the condition's last result."""
    deadline = time.monotonic() + seconds
    while not (result := condition()) and time.monotonic() < deadline:
        time.sleep(0.25)
    return result


def voters(primary):
    members = patroni(primary, "cluster").get("members", [])
    return {one["name"] for one in members if one["role"] == "quorum_standby" and one["state"] == "streaming"}


def healed_primary():
    """Returns the only primary, once every other member votes and streams from it."""
    statuses = {node: patroni(node, "patroni") for node in ADDRESSES}
    primaries = [node for node, status in statuses.items() if status.get("role") == "primary"]
    if len(primaries) != 1:
        return None
    streaming = {row["application_name"] for row in statuses[primaries[0]].get("replication", [])}
    others = {node for node in streaming & set(ADDRESSES) if statuses[node].get("replication_state") == "streaming"}
    return primaries[0] if others == voters(primaries[0]) == set(ADDRESSES) - set(primaries) else None
