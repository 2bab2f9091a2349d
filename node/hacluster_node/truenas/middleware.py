"""The client of the middleware of TrueNAS."""

import json
import subprocess
import sys
from typing import Any


def call(method: str, *arguments: Any) -> Any:
    command = ["midclt", "call", method, *map(json.dumps, arguments)]
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode:
        # A traceback follows the reason.
        reason = (result.stderr or result.stdout).strip().partition("\n")[0]
        sys.exit(f"{method}: {reason}")
    # midclt prints booleans in Python's syntax.
    return True if result.stdout.strip() == "True" else json.loads(result.stdout)
