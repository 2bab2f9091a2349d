"""The database VIP, as keepalived's configuration describes it."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

KEEPALIVED_DIRECTORY = Path("/etc/keepalived")


class VirtualRouter(NamedTuple):
    interface: str
    address: str
    # The time of the last change to keepalived's configuration.
    configured: float

    def is_held(self) -> bool:
        return f" {self.address}\n" in Path("/proc/net/fib_trie").read_text()


def database_router() -> VirtualRouter | None:
    """Returns nothing on a node without a database VIP."""
    settings = KEEPALIVED_DIRECTORY / "keepalived.conf"
    pattern = r"(?s)vrrp_instance database .*?interface (\S+).*?virtual_ipaddress \{\s*([\d.]+)"
    with suppress(OSError):
        if found := re.search(pattern, settings.read_text()):
            return VirtualRouter(found[1], found[2], settings.stat().st_mtime)
    return None
