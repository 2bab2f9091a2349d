#!/usr/bin/python3 -B
"""Managed by hacluster. Deploys jobs, drains the local client and maintains the secrets of Nomad."""

import sys
from collections.abc import Callable

import nomad_client
import nomad_jobs
import nomad_secrets
from nomad_api import Failure

COMMANDS: dict[str, Callable[[], None]] = {
    "check-agent": nomad_client.check_agent,
    "check-client": nomad_client.check_client,
    "drain": nomad_client.drain,
    "undrain": nomad_client.undrain,
    "check-acl": nomad_secrets.check_acl,
    "apply-acl": nomad_secrets.apply_acl,
    "check-key": nomad_secrets.check_key,
    "rotate-key": nomad_secrets.rotate_key,
    "report": nomad_jobs.report,
}
JOB_COMMANDS: dict[str, Callable[[str], None]] = {
    "plan": nomad_jobs.plan,
    "deploy": nomad_jobs.deploy,
    "remove": nomad_jobs.remove,
}

if __name__ == "__main__":
    try:
        match sys.argv[1:]:
            case [command] if command in COMMANDS:
                COMMANDS[command]()
            case [command, job] if command in JOB_COMMANDS:
                JOB_COMMANDS[command](job)
            case _:
                sys.exit(f"usage: hacluster-nomad {'|'.join(COMMANDS)}, or {'|'.join(JOB_COMMANDS)} JOB")
    except Failure as failure:
        sys.exit(str(failure))
