"""Deploys jobs, drains the local client and maintains the secrets of Nomad."""

import sys
from collections.abc import Callable

from . import client, secrets
from . import jobs as nomad_jobs
from .api import Failure

COMMANDS: dict[str, Callable[[], None]] = {
    "check-agent": client.check_agent,
    "check-client": client.check_client,
    "drain": client.drain,
    "undrain": client.undrain,
    "check-acl": secrets.check_acl,
    "apply-acl": secrets.apply_acl,
    "check-key": secrets.check_key,
    "rotate-key": secrets.rotate_key,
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
