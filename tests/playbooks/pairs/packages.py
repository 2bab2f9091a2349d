"""Checks that a node's packages exist, and that they provide the programs and accounts that its files name."""

import os
import re
import subprocess
from functools import cache
from pathlib import Path

from cluster import HERE, read_table

SETTINGS = read_table("checkers.toml")
NEWEST = "trixie"
# Ubuntu's packages are not available to the tests, so Debian 13 stands in for it.
RELEASES = {"debian12": "bookworm", "debian13": NEWEST, "ubuntu2404": NEWEST}


def release_of(cluster):
    return RELEASES[cluster.system]


def is_available(release):
    """Only the full tier builds a system for the older release."""
    return release == NEWEST or os.environ.get("HACLUSTER_LAB") in ("full", "soak")


@cache
def system_root(release):
    return Path(
        subprocess.run([HERE / "system", release], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    )


@cache
def archive(release):
    return set((system_root(release) / "archive-packages").read_text().split())


@cache
def dependencies(release):
    """Returns the dependencies of each installed package. Every node has those of the key None."""
    graph = {None: {"systemd", "openssh-server"}}
    for stanza in (system_root(release) / "var/lib/dpkg/status").read_text().strip().split("\n\n"):
        fields = dict(re.findall(r"(?m)^([\w-]+): (.*)", stanza))
        needed = f"{fields.get('Depends', '')},{fields.get('Pre-Depends', '')}"
        graph[fields["Package"]] = set(re.findall(r"(?:^|,) ?([\w.+-]+)", needed))
        if fields.get("Priority") == "required" or "Essential" in fields:
            graph[None].add(fields["Package"])
    return graph


@cache
def installed_with(release, names):
    graph = dependencies(release)
    # The checkers' system has only one major version of PostgreSQL.
    own = next(name for name in graph if name and re.fullmatch(r"postgresql-\d+", name)).split("-")[1]
    found, pending = set(), [None, *(re.sub(r"^(postgresql(-client)?)-\d+$", rf"\1-{own}", name) for name in names)]
    while pending:
        if (name := pending.pop()) not in found:
            found.add(name)
            pending.extend(graph.get(name, []))
    return found


@cache
def program_owners(release):
    owners = {}
    for listing in (system_root(release) / "var/lib/dpkg/info").glob("*.list"):
        for name in re.findall(r"(?m)^(?:/usr)?/s?bin/(.+)", listing.read_text()):
            owners[name] = listing.stem.split(":")[0]
    return owners


def check(cluster, counts):
    release = release_of(cluster)
    if not is_available(release):
        counts[f"inventories whose packages on {release} are left to the full tier"] += 1
        return
    for node in cluster.nodes:
        # hacluster installs no packages on TrueNAS or Proxmox.
        if "base" in node.roles:
            names = frozenset(package.name for package in node.of_kind("package"))
            counts["packages"] += len(names)
            installed = installed_with(release, names)
            faults = [*missing_accounts(node, installed)]
            if cluster.system.startswith("debian"):
                faults += [*missing_packages(cluster, names), *missing_programs(node, release, names)]
            yield from ((node, fault) for fault in faults)


def missing_packages(cluster, names):
    has_pgdg = cluster.variables["postgres"]["packages"] == "pgdg"
    for name in names - archive(release_of(cluster)) - set(SETTINGS["vendor_packages"]):
        if not (has_pgdg and name.startswith("postgresql-")):
            yield f"{cluster.system} has no package {name}"


@cache
def required_packages(playbook):
    """Returns the packages in a playbook, in the one that assigns its role, and in all that these need."""
    path = f"../../../playbooks/{playbook}.toml"
    if not (HERE / path).exists():
        return set()
    tables = read_table(path)
    header, names = tables["playbook"], set()
    for listed in (step["package"] for step in tables.get("step", []) if "package" in step):
        names.update(*(listed.values() if isinstance(listed, dict) else [listed]))
    needed = {"base", *header.get("needs", []), header.get("on", playbook).replace("_gateway", "-gateway")}
    return names.union(*map(required_packages, needed - {playbook}))


def missing_programs(node, release, packages):
    """Only the packages of a file's own prerequisites count, because the other playbooks are optional."""
    owners = program_owners(release)
    for path, file in node.files.items():
        names = packages & (required_packages(file.playbook) | set(SETTINGS["relies_on"].get(path, [])))
        installed = installed_with(release, names)
        named = re.findall(r"(?m)^Exec\w+=[-+!@]*(?:/usr)?/s?bin/(\S+)", file.text)
        named += re.findall(r"\A#!(?:/usr)?/bin/(?:env )?(\S+)", file.text)
        named += re.findall(r"\A[\w-]+", file.fields["validate"] or "")
        for program in named:
            if program in owners and owners[program] not in installed:
                yield f"{path} needs {program}, but {file.playbook} does not require {owners[program]}"


def missing_accounts(node, installed):
    accounts = {"root", *(resource.name for resource in node.of_kind("user") + node.of_kind("group"))}
    accounts |= {account for account, packages in SETTINGS["accounts"].items() if installed.intersection(packages)}
    for resource in node.resources:
        named = [resource.fields[key] for key in ("owner", "group") if key in resource.fields]
        if resource.name.startswith("/etc/systemd/") and "DynamicUser=yes" not in (resource.text or ""):
            named += re.findall(r"(?m)^(?:User|Group|SupplementaryGroups)=([\w-]+)$", resource.text or "")
        for account in set(named) - accounts:
            yield f"{resource.name} needs the account {account}, which nothing creates on the node"
