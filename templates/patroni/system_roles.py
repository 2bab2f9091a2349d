#!/usr/bin/python3 -I
"""Managed by hacluster. Compares the roles that Patroni logs in as with its configuration, on the primary.

`check` prints each difference and fails if there is one. `repair` corrects them.
"""

# {% include "python/embed_hacluster_clients.j2" %}

import base64
import hashlib
import hmac
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator

from hacluster_clients import patroni_config, psql_command
from hacluster_node import Json

REWIND_FUNCTIONS = [
    "pg_ls_dir(text, boolean, boolean)",
    "pg_stat_file(text, boolean)",
    "pg_read_binary_file(text)",
    "pg_read_binary_file(text, bigint, bigint, boolean)",
]
ROLES = f"""
select json_object_agg(rolname, json_build_object('verifier', rolpassword, 'replicates', rolreplication,
  'can_log_in', rolcanlogin and rolconnlimit = -1 and coalesce(rolvaliduntil = 'infinity', true),
  'can_rewind', has_database_privilege(oid, 'postgres', 'connect') and (
    select bool_and(has_function_privilege(oid, name, 'execute')) from unnest(array{REWIND_FUNCTIONS}) name)))
from pg_authid having not pg_is_in_recovery()
"""
# No standby may be able to confirm the commit, and a verifier must stay out of the log.
OPTIONS = """-c synchronous_commit=local -c default_transaction_read_only=off -c search_path=pg_catalog
-c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic -c track_activities=off
-c pg_stat_statements.track=none -c timescaledb.disable_load=on"""


def scram_verifier(password: str, salt: bytes, iterations: int = 4096) -> str:
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    client, server = (hmac.digest(salted, name, "sha256") for name in (b"Client Key", b"Server Key"))
    parts = [base64.b64encode(part).decode() for part in (salt, hashlib.sha256(client).digest(), server)]
    return "SCRAM-SHA-256${}:{}${}:{}".format(iterations, *parts)


def matches(verifier: str, password: str) -> bool:
    found = re.match(r"SCRAM-SHA-256\$(\d+):(.*?)\$", verifier)
    return found is not None and verifier == scram_verifier(password, base64.b64decode(found[2]), int(found[1]))


def differences(logins: Json, roles: Json) -> Iterator[tuple[str, str]]:
    """Yields each difference with the statement that corrects it."""
    for purpose, login in logins.items():
        role, name = roles.get(login["username"], {}), '"' + login["username"].replace('"', '""') + '"'
        if not role:
            yield f"{name} does not exist", f"create role {name}"
        if not role.get("can_log_in"):
            yield f"logins of {name} are limited", f"alter role {name} login connection limit -1 valid until 'infinity'"
        if not matches(role.get("verifier") or "", login["password"]):
            verifier = scram_verifier(login["password"], os.urandom(16))
            yield f"{name} has another password", f"alter role {name} password '{verifier}'"
        if purpose == "replication" and not role.get("replicates"):
            yield f"{name} cannot replicate", f"alter role {name} replication"
        if purpose == "rewind" and not role.get("can_rewind"):
            grant = f"grant execute on function {', '.join(REWIND_FUNCTIONS)} to {name}"
            yield f"{name} cannot run pg_rewind", f"{grant}; grant connect on database postgres to {name}"


def run_sql(settings: Json, sql: str) -> subprocess.CompletedProcess[str]:
    command = psql_command(f"{settings['bin_dir']}/psql", settings["listen"].rpartition(":")[2])
    environment = {"PGOPTIONS": OPTIONS, "PGCLIENTENCODING": "UTF8"}
    return subprocess.run(
        command, input=sql, stdout=subprocess.PIPE, text=True, user="postgres", cwd="/", env=environment, check=False
    )


def main(action: str) -> int:
    settings = patroni_config()["postgresql"]
    # Other steps report a server that does not respond.
    roles = run_sql(settings, ROLES).stdout
    found = dict(differences(settings["authentication"], json.loads(roles))) if roles else {}
    for difference in found:
        print(difference)
    return run_sql(settings, ";\n".join(found.values())).returncode if action == "repair" else int(bool(found))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
