"""Checks that each connection has a listener, and that the firewall and the access rules admit it."""

import re
from dataclasses import dataclass
from functools import cache

import firewall
from cluster import Node, Resource
from firewall import network_of
from network import ADDRESS, SETTINGS, find, text_of

VIP_ROLES = {"database": "patroni", "kubernetes": "k3s", "edge": "edge"}
# The warning about a connection that the inventory's own access settings block.
BLOCKED_CODE = "HAC-W350"
# The clients whose connections are in no rendered file. Warnings about them excuse no other connection.
UNRENDERED_CLIENTS = ("Coolify", "Kamal's containers")


def check_declared(cluster, counts):
    for node in cluster.nodes:
        for port in node.ports:
            for source in declared_sources(cluster, port):
                counts["declared connections"] += 1
                if not firewall.admits(node, source, port["protocol"], port["number"]):
                    yield node, f"the firewall blocks a declared client of the port {port['name']}"


@dataclass
class Client:
    """A program that reads a rendered file."""

    node: Node
    name: str
    resource: Resource
    # The network of the program's container. Other nodes see the node's address instead.
    container_network: str | None

    def source_seen_by(self, target):
        return self.container_network if self.container_network and target is self.node else self.node.address


def clients(cluster):
    variables = cluster.variables
    for node in cluster.nodes:
        for resource in node.resources:
            nodes, network = [one for one in cluster.nodes if one.name in resource.candidates], None
            if resource.kind == "manifest":
                nodes, network = cluster.with_role("k3s_node"), variables["k3s"]["pod_cidr"]
            elif resource.kind == "nomad_job":
                nodes = [one for one in cluster.with_role("nomad") if "docker" in one.roles]
            if resource.matches(SETTINGS["read_by_containers"]):
                network = variables["docker"]["subnet"]
            nodes = [one for one in nodes if is_in_use(one, resource)]
            yield from (Client(one, f"{resource.playbook}: {resource.label}", resource, network) for one in nodes)


def check_configured(cluster, counts):
    """A connection may be blocked only if hacluster warns about it, and each such warning must be true."""
    warned, confirmed, targets = warned_connections(cluster), set(), targets_by_address(cluster)
    for client in clients(cluster):
        node = client.node
        required, offered = split_offered(text_of(client.resource).replace("@NODE_ADDRESS@", node.address))
        for text in filter(None, (required, offered)):
            connections = list(find("connection", client.resource.label, text, cluster, counts))
            for fault in listener_faults(node, text, connections, targets):
                yield node, f"{client.name} {fault}"
            for port in blocked_ports(cluster, client, connections, targets, counts):
                if (node.name, port["number"]) in warned:
                    confirmed.add((node.name, port["number"]))
                elif text is required or not is_narrowed(cluster, port):
                    yield node, f"{client.name} connects to the port {port['name']}, which does not admit it"
    counts["blocked with a warning"] += len(confirmed)
    # Any node of [data_backup] may get a store, so hacluster also warns about those that have none yet.
    for name, port in warned_connections(cluster, ignored="the data backup") - confirmed:
        yield cluster.nodes[0], f"{BLOCKED_CODE} reports that {name} cannot connect to port {port}, but it can"


def warned_connections(cluster, ignored=None):
    messages = (message for code, message in cluster.warnings if code == BLOCKED_CODE)
    matches = (re.search(r" keeps (.*) on (.*) from connecting to port (\d+)", message) for message in messages)
    relevant = (match for match in matches if match[1] not in (ignored, *UNRENDERED_CLIENTS))
    return {(name, int(match[3])) for match in relevant for name in match[2].split(", ")}


def is_in_use(node, resource):
    roles = (role for label, role in SETTINGS["runs_only_with_role"].items() if label == resource.label)
    return not resource.matches(SETTINGS["without_connections"]) and all(role in node.roles for role in roles)


@cache
def split_offered(text):
    pattern = f"(?:{'|'.join(SETTINGS['offered_variables'])})\\b.*"
    return re.sub(pattern, "", text), "\n".join(re.findall(pattern, text))


def is_narrowed(cluster, port):
    variables = cluster.variables
    has_default_clients = set(variables["computed"]["subnets"]) <= set(variables["postgres"]["allow"])
    return is_restricted(cluster, port) or ("Clients" in port["clients"] and not has_default_clients)


def is_restricted(cluster, port):
    return any(rule["port"] == port["number"] for rule in cluster.variables["firewall"]["restrict"])


def listener_faults(node, text, connections, targets):
    if set(re.findall(ADDRESS, text)) & targets.keys() - {node.address} - {address for _, address, _ in connections}:
        yield "has the address of another node, but network.toml describes no connection to it"
    for entry, address, number in connections:
        protocol = entry.get("protocol", "tcp")
        for target in [node] if address == "127.0.0.1" else targets.get(address, []):
            if not target.port(protocol, number):
                yield f"connects to {number}/{protocol} of a node on which nothing is declared to listen"


def blocked_ports(cluster, client, connections, targets, counts):
    for entry, address, number in connections:
        for target in targets.get(address, []):
            if port := target.port(entry.get("protocol", "tcp"), number):
                counts["configured connections"] += 1
                source = client.source_seen_by(target)
                is_login = port["name"] in SETTINGS["database_ports"] and client.resource.matches(
                    SETTINGS["database_clients"]
                )
                is_open = firewall.admits(target, source, port["protocol"], number)
                if not is_open or (is_login and not can_log_in(cluster, source)):
                    yield port


def can_log_in(cluster, source):
    rules = "".join(config.text for node in cluster.nodes for config in node.of_kind("patroni_config"))
    networks = re.findall(r'"hostssl all all (\S+) scram', rules)
    return any(network_of(source).subnet_of(network_of(network)) for network in networks)


def lan_sources(cluster, networks):
    for network in networks:
        if cluster.variables["firewall"]["lan"] == "nodes" and network in cluster.variables["computed"]["subnets"]:
            addresses = (node.address for node in cluster.nodes)
            yield from (address for address in addresses if network_of(address).subnet_of(network_of(network)))
        else:
            yield network


def declared_sources(cluster, port):
    variables = cluster.variables
    ssh_from, admin_from = variables["firewall"]["ssh_from"], variables["firewall"]["admin_from"]
    if admin_from is None and "0.0.0.0/0" in ssh_from:
        admin_from = variables["computed"]["subnets"] if variables["firewall"]["lan"] == "subnet" else []
    # A restriction of PostgreSQL's port also applies to its branches.
    is_branch = port["name"] == "postgres-branches"
    for clients in port["clients"]:
        if role := re.fullmatch(r'Role\("(.*)"\)', clients):
            yield from (node.address for node in cluster.with_role(role[1]))
        elif clients == "Pods":
            yield variables["k3s"]["pod_cidr"]
        elif not is_restricted(cluster, port | {"number": variables["postgres"]["port"]} if is_branch else port):
            yield from {
                "Anyone": ["0.0.0.0/0"],
                "Clients": lan_sources(cluster, variables["postgres"]["allow"]),
                "Lan": lan_sources(cluster, variables["computed"]["subnets"]),
                "Operators": ssh_from if admin_from is None else admin_from,
                "SshUsers": ssh_from,
            }[clients]


def targets_by_address(cluster):
    targets = {node.address: [node] for node in cluster.nodes + cluster.other_region}
    for name, role in VIP_ROLES.items():
        if address := cluster.variables["vip"][name]:
            holders = cluster.with_role(role)
            targets[address] = [node for node in holders if any(address in file.text for file in vrrp_files(node))]
    return targets


def vrrp_files(node):
    return [file for path, file in node.files.items() if path.endswith("/keepalived.conf")]
