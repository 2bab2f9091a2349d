"""Evaluates the input chain of a node's rendered nftables rules for a new connection."""

import re
from functools import cache
from ipaddress import ip_network

RULES = "/etc/hacluster-firewall.nft"
ACCEPT = re.compile(
    # Connections from overlay addresses arrive on the overlay's interface.
    r'(?:iifname "(?:wg-hacluster|tailscale0)" )?'
    r"(?:ip saddr \{ (?P<sources>[^}]+) \} )?"
    r'(?:(?P<protocol>tcp|udp) dport (?P<port>\d+) |meta l4proto (?P<number>\d+) )?accept(?: comment ".*")?'
)
# Admits the ports of other programs. The rule for other protocols concerns no connection of the cluster.
OTHER_PORTS = re.compile(r"(?P<protocol>tcp|udp) dport != \{ (?P<ports>[^}]+) \} accept|meta l4proto != .* accept")
# The lines that neither accept nor drop a new IPv4 unicast connection from another machine.
IRRELEVANT = re.compile(
    r"#|type filter hook input .* policy drop;|iif lo |ct state (established,related|invalid) |tcp flags |ip6 "
    r"|meta l4proto \{ 1, 58 \} |meta pkttype |limit rate .* level info$|.* tcp flags & syn == 0 reject "
)

network_of = cache(ip_network)


@cache
def accept_rules(text):
    chain = re.search(r"chain input \{\n(.*?)\n    \}", text, re.DOTALL)[1]
    rules = []
    for line in map(str.strip, chain.splitlines()):
        if rule := ACCEPT.fullmatch(line):
            service = (rule["protocol"], int(rule["port"])) if rule["port"] else None
            service = ("vrrp", int(rule["number"])) if rule["number"] else service
            rules.append((service, [network_of(source) for source in (rule["sources"] or "0.0.0.0/0").split(", ")]))
        elif line and not IRRELEVANT.match(line) and not OTHER_PORTS.fullmatch(line):
            raise ValueError(f"firewall.py cannot evaluate this rule: {line}")
    return rules


def admits(node, source, protocol, port):
    """Returns whether `node` accepts connections from `source`, an address or a whole network."""
    if RULES not in node.files or source == node.address:
        return True
    for rule in OTHER_PORTS.finditer(node.files[RULES].text):
        if rule["protocol"] == protocol and str(port) not in rule["ports"].split(", "):
            return True
    rules = (
        networks for service, networks in accept_rules(node.files[RULES].text) if service in (None, (protocol, port))
    )
    return any(network_of(source).subnet_of(network) for networks in rules for network in networks)
