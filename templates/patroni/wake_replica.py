#!/usr/bin/python3
"""Managed by hacluster. Writes one WAL record on the primary while a replica is starting.

pg_rewind sets a node's minimum recovery point to the primary's insert position, which can lie just
past the end of the primary's WAL. On an idle cluster, the node would then never become consistent.

Arguments: the port of Patroni's REST API, the node's name, the path of psql, the port of PostgreSQL.
"""

import json
import subprocess
import sys


def main(rest_port: str, node: str, psql: str, port: str) -> None:
    curl = ["curl", "-qsf", "--noproxy", "*", "-m", "5", "--cacert", "/etc/patroni/tls/ca.crt"]
    url = f"https://127.0.0.1:{rest_port}/cluster"
    response = subprocess.run([*curl, url], capture_output=True, check=False).stdout
    members = json.loads(response)["members"] if response else []
    is_primary = any(member["name"] == node and member["role"] == "leader" for member in members)
    if is_primary and any(member["state"] == "starting" for member in members if member["name"] != node):
        # The commit must not wait for a synchronous standby, which may be the starting replica.
        statement = "set synchronous_commit = local; select txid_current() where not pg_is_in_recovery()"
        subprocess.run([psql, "-Xq", "-o", "/dev/null", "-p", port, "-c", statement], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
