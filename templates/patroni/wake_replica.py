#!/usr/bin/python3
"""Managed by hacluster. Writes one WAL record on the primary while a replica is starting.

pg_rewind sets a node's minimum recovery point to the primary's insert position, which can lie just
past the end of the primary's WAL. On an idle cluster, the node would then never become consistent.

Arguments: the port of Patroni's REST API, the node's name, the path of psql, the port of PostgreSQL.
"""

# {% include "python/embed_hacluster_clients.j2" %}

import subprocess
import sys

from hacluster_clients import PATRONI_CA, psql_command, request_patroni, verifying_tls


def main(rest_port: str, node: str, psql: str, port: str) -> None:
    try:
        members = request_patroni(f"https://127.0.0.1:{rest_port}/cluster", verifying_tls(PATRONI_CA), 5)["members"]
    except OSError:
        return
    is_primary = any(member["name"] == node and member["role"] == "leader" for member in members)
    if is_primary and any(member["state"] == "starting" for member in members if member["name"] != node):
        # The commit must not wait for a synchronous standby, which may be the starting replica.
        statement = "set synchronous_commit = local; select txid_current() where not pg_is_in_recovery()"
        subprocess.run([*psql_command(psql, port), "-o", "/dev/null", "-c", statement], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
