"""Runs every command, or an apply of each playbook, while a node is off: matrix.py NODE commands|playbooks.

Each must succeed on the remaining nodes, or refuse before it has changed anything. The commands come from the help text
and the playbooks from the ledgers, so new ones join by themselves.
"""

import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections import Counter, defaultdict
from pathlib import Path

DOWN, PART = sys.argv[1:]
NODES = [node for node in ("node1", "node2", "node3") if node != DOWN]
READ_ONLY_SECTIONS = ("Monitor", "Reference", "Global options")
EXEMPT = {"destroy": "ends the site on purpose", "rehearse": "works on a copy"}
# The arguments that the placeholders of a usage line cannot supply.
ARGUMENTS = {
    "restore": "latest --clone",
    "patch": "--reboot",
    "secrets rotate": "patroni.rest",
    "node add": "node4 192.168.15.104",
    "node remove": "{replica}",
}
MAX_SECONDS = 300
PLACEHOLDERS = {"APP": "web", "NODE": "{replica}", "COMMAND": "true", "FAULT": "kill-leader"}
STATE = """find /etc /usr/local -type f -printf '%p %T@\\n' | sort; head -n 1 /var/lib/postgresql/*/cold/postmaster.pid
docker ps --format '{{.ID}} {{.Names}}' | grep -v job-; etcdctl get /hac/cold/leader; etcdctl get /hac/cold/config"""


def run(*command):
    return subprocess.run(command, input="", capture_output=True, text=True, env=os.environ | {"EDITOR": "true"})


def on(node, script):
    result = run("lab", "enter", node, "sh", "-ec", f"cd /; PATH=/usr/local/sbin:$PATH; {script}")
    assert not result.returncode, result
    return result.stdout


def state():
    local = [
        f"{path} {path.read_bytes()}" for path in Path("new").glob("*.*") if path.is_file() and path.suffix != ".old"
    ]
    return {*local, *(f"{node} {line}" for node in NODES for line in on(node, STATE).splitlines())}


def attempt(*arguments):
    """Returns the outcome, and prints the output of a fault."""
    before, began = state(), time.monotonic()
    result = run("hacluster", *arguments)
    output, changes = result.stdout + result.stderr, before ^ state()
    is_unfinished = re.search(f"(?m)^(cluster|{'|'.join(NODES)})/.*: deferred", output)
    is_stuck = time.monotonic() - began > MAX_SECONDS
    if "Usage:" in output or is_unfinished or is_stuck or (result.returncode not in (0, 2, 4) and changes):
        outcome = "fault"
    else:
        outcome = "refused" if re.search("(?m)^error", result.stderr) and not changes else "proceeded"
    last_error = "".join(re.findall("(?m)^error.*", output)[-1:])
    with Path("phases.log").open("a") as log:
        for stream in (log, sys.stderr):
            print(f"{outcome}: {' '.join(arguments)} ({time.monotonic() - began:.0f} s) {last_error}", file=stream)
    if outcome == "fault":
        print(output[-3000:], *(line[:150] for line in sorted(changes)[:10]), sep="\n", file=sys.stderr)
    return outcome


def change_playbooks():
    """A blank line in each of a playbook's files makes `apply` rewrite them, and restart or reload their services.

    A refused change stays pending, and would block the playbooks that depend on it, so those come first.
    """
    files = defaultdict(lambda: defaultdict(list))
    for node in NODES:
        ledger = json.JSONDecoder().raw_decode(on(node, "cat /var/lib/hacluster/ledger.json"))[0]
        for resource, entry in ledger["owned"].items():
            if path := resource.partition(f"{node}/file:")[2]:
                files[entry["playbook"]][node].append(path)
    graph = json.loads(run("hacluster", "--json", "graph").stdout.splitlines()[-1])
    for playbook in (component["name"] for component in reversed(graph["components"]) if component["name"] in files):
        for node, paths in files[playbook].items():
            on(node, f'for file in {shlex.join(paths)}; do echo >>"$file"; done')
        yield attempt("apply", "--auto-approve", "--no-diff", "--target", playbook)


def commands(*words):
    """Yields each command below `words` with its help text."""
    text = run("hacluster", "help", *words).stdout
    sections = re.findall(r"(?m)^(\w[\w ]*):\n((?:  \w.*\n)+)", text)
    listed = (lines for title, lines in sections if (title == "Commands" if words else title not in READ_ONLY_SECTIONS))
    names = [name for lines in listed for name in re.findall(r"(?m)^  (\S+)", lines) if name != "help"]
    if not names:
        yield " ".join(words), text
    for name in names:
        if name in EXEMPT:
            print(f"skipped: {name}, which {EXEMPT[name]}", file=sys.stderr)
        else:
            yield from commands(*words, name)


def run_commands():
    for name, text in commands():
        placeholders = re.findall(r"<(\w+)", re.search("Usage: .*", text)[0])
        arguments = ARGUMENTS.get(name) or " ".join(PLACEHOLDERS.get(one, "sample") for one in placeholders)
        needs_name = "--confirm <" in text and "--clone" not in arguments
        arguments += " --auto-approve" * ("--auto-approve" in text) + " --confirm cold" * needs_name
        primary = on(NODES[0], "etcdctl get --print-value-only /hac/cold/leader").strip()
        replica = next(node for node in NODES if node != primary)
        if name == "app deploy":
            with Path("new/web/server.py").open("a") as source:
                source.write("# Another release.\n")
        inventory, secrets = Path("new/cluster.toml").read_text(), Path("new/secrets.age").read_text()
        yield attempt(*name.split(), *arguments.format(replica=replica).split())
        if name in ("rollback", "node add", "node remove"):
            Path("new/cluster.toml").write_text(inventory)
        if name == "secrets rotate":
            yield attempt("apply", "--auto-approve", "--no-diff")
            Path("new/secrets.age").write_text(secrets)


outcomes = Counter({"commands": run_commands, "playbooks": change_playbooks}[PART]())
print(f"without {DOWN}: {outcomes['proceeded']} of {outcomes.total()} {PART} proceeded, {outcomes['refused']} refused")
sys.exit(f"{outcomes['fault']} operations failed after a change" if outcomes["fault"] else None)
