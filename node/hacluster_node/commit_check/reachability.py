"""Finds out whether replication has stalled because of the primary's node."""

import shlex
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, suppress

import psycopg2

from hacluster_node.common import Json
from hacluster_node.patroni.keys import PatroniKeys, member_addresses, member_fields, own_name
from hacluster_node.postgres.client import connect_as_superuser, run_as_postgres

CUT_OFF = "no standby can connect to it"
CONNECT_SECONDS = 2
# A standby that takes longer has a fault of its own.
RESPONSE_SECONDS = 4
NO_RESPONSE_STATUS = 2


def fails_to_connect(config: Json, standby: str) -> bool:
    """Returns whether the standby works, but gets no response from this member."""
    host, port = config["postgresql"]["connect_address"].split(":")
    program = f"{config['postgresql']['bin_dir']}/pg_isready"
    command = shlex.join([program, "-q", "-h", host, "-p", port, "-t", str(CONNECT_SECONDS)])
    with suppress(psycopg2.Error), closing(connect_as_superuser(config, standby)) as server:
        run_as_postgres(server, f"{command}; test $? = {NO_RESPONSE_STATUS}")
        return True
    return False


def is_cut_off(config: Json) -> bool:
    """Returns whether all running standbys fail to connect. It takes two, because one could be at fault itself."""
    keys = PatroniKeys(config, 1).get_all()
    running = {name for name, fields in member_fields(keys).items() if fields.get("state") == "running"}
    standbys = [member_addresses(keys)[name] for name in running - {own_name(config, keys)}]
    if len(standbys) < 2:
        return False
    pool = ThreadPoolExecutor(len(standbys))
    done, pending = wait([pool.submit(fails_to_connect, config, one) for one in standbys], RESPONSE_SECONDS)
    pool.shutdown(wait=False)
    return not pending and all(one.result() for one in done)
