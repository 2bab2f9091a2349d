"""Evaluates the output of `hacluster --json explain ports`, which it reads from standard input.

explained.py open NODE SOURCE     prints the TCP ports that the address SOURCE may reach
explained.py sockets NODE FILE    fails unless the ports match the output of `ss -Hlntup` in FILE
"""

import json
import sys
from ipaddress import ip_address, ip_network
from pathlib import Path

# The protocol, the port, and whether the socket is bound to a loopback address.
Socket = tuple[str, int, bool]
# Certbot listens only while it requests a certificate.
INTERMITTENT: set[Socket] = {("tcp", 8402, False)}


def listening(output: str) -> set[Socket]:
    is_loopback: dict[tuple[str, int], bool] = {}
    for columns in map(str.split, output.splitlines()):
        address, _, port = columns[4].rpartition(":")
        key = (columns[0], int(port))
        is_loopback[key] = is_loopback.get(key, True) and address.startswith(("127.", "[::1]"))
    return {(*key, value) for key, value in is_loopback.items()}


def main(command: str, node: str, argument: str) -> None:
    rows = [row for row in map(json.loads, sys.stdin) if row["type"] == "port" and node in row["nodes"]]
    if command == "open":
        admitted = (row for row in rows if any(ip_address(argument) in ip_network(one) for one in row["sources"]))
        print(*sorted(row["port"] for row in admitted if row["protocol"] == "tcp"))
        return
    output = Path(argument).read_text()
    explained = {(row["protocol"], row["port"], row["access"] == "loopback") for row in rows}
    actual = listening(output)
    if differences := (actual - explained) | (explained - actual - INTERMITTENT):
        sys.exit(f"{node}: `explain ports` and the sockets differ in {sorted(differences)}:\n{output}")
    print(f"{node}: {len(actual)} listening ports, all explained")


main(*sys.argv[1:])
