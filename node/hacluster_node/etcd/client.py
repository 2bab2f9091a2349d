"""Runs etcdctl."""

from __future__ import annotations

import json

from hacluster_node.common import Json, checked, execute

PKI = "/etc/hacluster/pki"
# /usr/local/sbin has a wrapper for operators, whose variables would conflict with the options.
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/bin"}


def etcdctl(endpoints: str, *arguments: str, certificate: str = f"{PKI}/etcdctl", ca: str = f"{PKI}/ca.crt") -> str:
    """Returns the output of a command. The certificate, without its extension, is by default that of etcd's root user.

    A command for several endpoints succeeds if it prints the response of any.
    """
    options = [f"--endpoints={endpoints}", f"--cacert={ca}", f"--cert={certificate}.crt", f"--key={certificate}.key"]
    result = execute("etcdctl", *options, "--dial-timeout=1s", "--command-timeout=3s", *arguments, env=ENVIRONMENT)
    return (result.stdout or checked(result)).strip()


def member_states(endpoints: str, certificate: str) -> list[Json]:
    """Returns the status of each member that responds, with its `id` and its `url`."""
    rows = json.loads(etcdctl(endpoints, "endpoint", "status", "--write-out=json", certificate=certificate)) or []
    return [row["Status"] | {"id": row["Status"]["header"]["member_id"], "url": row["Endpoint"]} for row in rows]
