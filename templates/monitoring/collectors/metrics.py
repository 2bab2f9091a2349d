"""Managed by hacluster. Helpers for the collectors, which print metrics in Prometheus's text format."""

# {% include "python/embed_hacluster_node.j2" %}

import json

from hacluster_node import CheckTimeoutError, check, output_of

# Users' collectors import these names from this module.
__all__ = ["CheckTimeoutError", "check", "emit", "output_of"]


def emit(name: str, value: float, /, **labels: str) -> None:
    pairs = ",".join(f"{key}={json.dumps(text, ensure_ascii=False)}" for key, text in labels.items())
    print(name + "{" + pairs + "}", float(value))
