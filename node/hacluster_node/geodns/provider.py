"""The settings and command line of the scripts that publish names at a DNS provider.

`publish apply` changes the provider's objects. `publish check` runs the same code, but fails before the first change.
"""

import hashlib
import json
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]


class PublishError(Exception):
    """The provider's objects do not match the inventory, or cannot be changed."""


@dataclass
class Pool:
    name: str
    addresses: list[str]
    check: str
    port: int
    path: str
    continents: list[str]
    ttl: int


@dataclass
class Run:
    settings: Json
    is_check: bool

    @property
    def owner(self) -> str:
        """The label of the objects that this cluster manages for the zone."""
        return "hacluster-" + short_hash(f"{self.settings['cluster']} {self.settings['zone']}")

    def pools_by_name(self) -> dict[str, list[Pool]]:
        names: dict[str, list[Pool]] = {}
        for pool in self.settings["pools"]:
            names.setdefault(pool["name"], []).append(Pool(**pool))
        return names

    def begin_change(self, description: str) -> None:
        if self.is_check:
            raise PublishError(f"pending change: {description}")
        print(description, flush=True)


def short_hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def has_fields(actual: Json, desired: Json) -> bool:
    """Compares only the desired fields, because providers add their own, and omit empty ones."""
    return all((actual.get(key) or None) == (value or None) for key, value in desired.items())


def main(publish: Callable[[Run], None]) -> None:
    settings = json.loads(Path(sys.argv[0]).with_name("settings.json").read_text())
    match sys.argv[1:]:
        case ["check", digest] if digest != settings["digest"]:
            sys.exit("the inventory has changed")
        case ["apply"] | ["check"] | ["check", _]:
            try:
                publish(Run(settings, is_check=sys.argv[1] == "check"))
            except PublishError as error:
                sys.exit(str(error))
        case _:
            sys.exit("usage: publish apply | check [DIGEST]")
