"""Compares the roles that Patroni logs in as with its configuration, on the primary.

`check` prints each difference and fails if there is one. `repair` corrects them.
"""

import json
import sys
from collections.abc import Iterator
from contextlib import suppress

from hacluster_node.common import Failure, Json, exit_on
from hacluster_node.postgres.client import run_sql
from hacluster_node.postgres.scram import is_verifier_of, scram_verifier

from .client import patroni_config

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


def differences(logins: Json, roles: Json) -> Iterator[tuple[str, str]]:
    """Yields each difference with the statement that corrects it."""
    for purpose, login in logins.items():
        role, name = roles.get(login["username"], {}), '"' + login["username"].replace('"', '""') + '"'
        if not role:
            yield f"{name} does not exist", f"create role {name}"
        if not role.get("can_log_in"):
            yield f"logins of {name} are limited", f"alter role {name} login connection limit -1 valid until 'infinity'"
        if not is_verifier_of(role.get("verifier") or "", login["password"]):
            verifier = scram_verifier(login["password"])
            yield f"{name} has another password", f"alter role {name} password '{verifier}'"
        if purpose == "replication" and not role.get("replicates"):
            yield f"{name} cannot replicate", f"alter role {name} replication"
        if purpose == "rewind" and not role.get("can_rewind"):
            grant = f"grant execute on function {', '.join(REWIND_FUNCTIONS)} to {name}"
            yield f"{name} cannot run pg_rewind", f"{grant}; grant connect on database postgres to {name}"


def main(action: str) -> int:
    settings, roles = patroni_config()["postgresql"], ""
    port = settings["listen"].rpartition(":")[2]
    # Other steps report a server that does not respond.
    with suppress(Failure):
        roles = run_sql(port, ROLES, options=OPTIONS)
    found = dict(differences(settings["authentication"], json.loads(roles))) if roles else {}
    for difference in found:
        print(difference)
    if found and action == "repair":
        with exit_on(Failure):
            run_sql(port, ";\n".join(found.values()), options=OPTIONS)
    return int(bool(found) and action != "repair")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
