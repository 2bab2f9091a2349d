"""A temporary rule that lets the other members reach the spare server."""

import json

from hacluster_node.host_agent.process import execute, run

CHAIN = ["inet", "hacluster", "input"]
COMMENT = "hacluster-upgrade"


def _rules() -> list[dict[str, object]] | None:
    """Returns None if hacluster's firewall is off."""
    try:
        listed = execute(["nft", "--json", "list", "chain", *CHAIN])
    except FileNotFoundError:
        return None
    if listed.returncode != 0:
        return None
    return [entry["rule"] for entry in json.loads(listed.stdout)["nftables"] if "rule" in entry]


def open_port(port: int, addresses: list[str]) -> None:
    if addresses and _rules() is not None:
        rule = f"ip saddr {{ {', '.join(addresses)} }} tcp dport {port} accept comment {COMMENT}"
        run(["nft", "insert", "rule", *CHAIN, rule])


def close_port() -> None:
    for rule in _rules() or []:
        if rule.get("comment") == COMMENT:
            run(["nft", "delete", "rule", *CHAIN, "handle", str(rule["handle"])])
