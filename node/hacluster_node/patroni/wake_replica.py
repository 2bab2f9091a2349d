"""Runs on the primary while a replica does not stream, and removes two causes.

pg_rewind sets a node's minimum recovery point to the primary's insert position, which can lie just
past the end of the primary's WAL. On an idle cluster, the node would then never become consistent.

A slot that has exceeded its WAL limit never retains WAL again. Patroni recreates it once it is dropped.

Arguments: the port of Patroni's REST API, the node's name, the path of psql, the port of PostgreSQL.
"""

import subprocess
import sys

from hacluster_node.network import verifying_tls
from hacluster_node.postgres.client import psql_command

from .client import PATRONI_CA, request_patroni

DROP_LOST_SLOTS = """
select pg_terminate_backend(active_pid, 1000), pg_drop_replication_slot(slot_name) from pg_replication_slots
where wal_status = 'lost' and slot_type = 'physical'
  and slot_name = any (string_to_array(translate(lower(:'members'), '-.', '__'), ' '))
"""


def main(rest_port: str, node: str, psql: str, port: str) -> None:
    try:
        members = request_patroni(f"https://127.0.0.1:{rest_port}/cluster", verifying_tls(PATRONI_CA), 5)["members"]
    except OSError:
        return
    is_primary = any(member["name"] == node and member["role"] == "leader" for member in members)
    if is_primary:
        names = " ".join(member["name"] for member in members)
        command = [*psql_command(psql, port), "-o", "/dev/null", "-v", f"members={names}"]
        subprocess.run(command, input=DROP_LOST_SLOTS, text=True, check=False)
    if is_primary and any(member["state"] == "starting" for member in members if member["name"] != node):
        # The commit must not wait for a synchronous standby, which may be the starting replica.
        statement = "set synchronous_commit = local; select txid_current() where not pg_is_in_recovery()"
        subprocess.run([*psql_command(psql, port), "-o", "/dev/null", "-c", statement], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
