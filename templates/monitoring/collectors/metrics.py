"""Managed by hacluster. Helpers for the collectors, which print metrics in Prometheus's text format."""

import json
import subprocess


def emit(name: str, value: float, /, **labels: str) -> None:
    pairs = ",".join(f"{key}={json.dumps(text, ensure_ascii=False)}" for key, text in labels.items())
    print(name + "{" + pairs + "}", float(value))


def output_of(*command: str, timeout: int = 20) -> str:
    """Returns the standard output of a command, or an empty string if the command fails or hangs."""
    result = subprocess.run(["timeout", "-k", "2", str(timeout), *command], stdout=subprocess.PIPE, check=False)
    return result.stdout.decode(errors="replace") if result.returncode == 0 else ""
