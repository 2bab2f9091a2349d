"""Finds listeners and connections in rendered files, with the patterns of network.toml."""

import base64
import re
from fnmatch import fnmatchcase
from functools import cache

from cluster import read_table

SETTINGS = read_table("network.toml")
ADDRESS = r"(?<![\d.])\d+\.\d+\.\d+\.\d+(?![\d./])"


@cache
def compiled(pattern):
    return re.compile(pattern.replace("ADDRESS", f"(?P<address>{ADDRESS})").replace("PORT", r"(?P<port>\d+)"), re.M)


@cache
def readable(text):
    """Returns the text without comments, and with the values of Kubernetes Secrets and Nomad jobs decoded."""

    def decode(match):
        return base64.b64decode(match[1]).decode(errors="replace") if len(match[1]) % 4 == 0 else match[0]

    text = re.sub(r"(?m)^\s*#.*", "", text)
    if "base64Decode" in text:
        text = re.sub(r'\\"([\w+/]*=*)\\" \| base64Decode.*?\}\}', decode, text.replace("\\n", "\n"))
    return re.sub(r'(?m)(?<=: )"?([A-Za-z0-9+/]{16,}=*)"?$', decode, text) if "kind: Secret" in text else text


def text_of(resource):
    return readable("\n".join(filter(None, [resource.text, *resource.fields.get("shell", [])])))


@cache
def entries_for(section, label):
    return [entry for entry in SETTINGS[section] if any(fnmatchcase(label, pattern) for pattern in entry["files"])]


@cache
def search(pattern, text):
    return [match.groupdict() for match in compiled(pattern).finditer(text)]


def find(section, label, text, cluster, counts):
    """Yields the entry, address and port of each match of the patterns in a section of network.toml."""
    for entry in entries_for(section, label):
        for match in search(entry["pattern"], text):
            counts[section, entry["pattern"]] += 1
            port = match.get("port") or entry["port"]
            if isinstance(port, str) and "." in port:
                table, key = port.split(".")
                port = cluster.variables[table][key]
            for address in re.findall(ADDRESS, match["addresses"]) if "addresses" in match else [match.get("address")]:
                yield entry, address, int(port)


def unused_patterns(counts):
    for section in ("listener", "connection"):
        for entry in SETTINGS[section]:
            if not counts[section, entry["pattern"]]:
                yield f"network.toml: no file matches the {section} {entry['pattern']}"
