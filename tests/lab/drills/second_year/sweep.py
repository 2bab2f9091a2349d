"""Damages the managed resources of a cluster, and requires that each fault is noticed and repaired.

The units, directories and certificates are those that the last plan recorded in each node's ledger, and the stores are
those of `explain data`, so a new playbook is covered without a change here. A round applies one kind of damage to all
the resources of one node. The repair consists of one `apply` and the commands that `status` prints.

`sweep.py expire NODE [FILE...]` only replaces certificates with expired ones.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

PSQL = "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1"
ROLE_FAULTS = {
    "alter role postgres password null": '"postgres" has another password',
    "alter role replicator password null": '"replicator" has another password',
    "alter role rewind_user password null": '"rewind_user" has another password',
    "alter role replicator noreplication": '"replicator" cannot replicate',
    "alter role replicator valid until '2020-01-01'": 'logins of "replicator"',
    "alter role rewind_user nologin": 'logins of "rewind_user"',
    "revoke all on function pg_stat_file(text, boolean) from rewind_user": "cannot run pg_rewind",
}


def run(*command, check=True, stdin=""):
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=900, check=False)
    assert not (check and result.returncode), f"{command}: {result.stdout[-4000:]}{result.stderr[-4000:]}"
    return result


def on(node, script, stdin=""):
    return run("lab", "enter", node, "sh", "-ec", f"cd /; {script}", stdin=stdin).stdout


def records(kind, *command):
    lines = run("hacluster", "--json", *command, check=False).stdout.splitlines()
    return [record for record in map(json.loads, lines) if record["type"] == kind]


def status():
    return records("status", "status")[0]


def resources(node, kind):
    applied = json.JSONDecoder().raw_decode(on(node, "cat /var/lib/hacluster/ledger.json"))[0]["resources"]
    return {name.partition(":")[2]: fields for name, fields in applied.items() if name.startswith(f"{node}/{kind}:")}


def running_units(node):
    """Nothing can repair a node without SSH."""
    units = resources(node, "unit").items()
    return [name for name, fields in units if fields.get("state") == "active" and not name.startswith("ssh")]


def stores(node):
    return [store for store in records("store", "explain", "data") if node in store["nodes"]]


# Each kind of damage returns the texts that `drift-check` must print.


def stopped_units(node):
    units = running_units(node)
    on(node, f"systemctl stop {' '.join(units)}")
    return [f"{node}/unit:{name}" for name in units]


def masked_units(node):
    for name in running_units(node):
        on(node, f"ln -sf /dev/null /etc/systemd/system/{name}")
    on(node, "systemctl daemon-reload")
    return stopped_units(node)


def foreign_owners(node):
    paths = resources(node, "directory")
    on(node, f"chown nobody:nogroup {' '.join(paths)}")
    return [f"{node}/directory:{path}" for path in paths]


def expire(node, *paths):
    secrets = tomllib.loads(Path("secrets.toml").read_text())
    with tempfile.NamedTemporaryFile("w") as ca:
        print(secrets["authority_certificate"], secrets["authority_key"], sep="", file=ca, flush=True)
        for path in paths or resources(node, "certificate"):
            x509 = "openssl x509 -copy_extensions copy"
            request = on(node, f"{x509} -x509toreq -in {path} -key {Path(path).with_suffix('.key')}")
            on(node, f"cat >{path}", run(*x509.split(), "-req", "-CA", ca.name, "-days", "0", stdin=request).stdout)
    time.sleep(2)


def expired_certificates(node):
    expire(node)
    on(node, f"systemctl --no-block reload-or-restart {' '.join(running_units(node))}")
    time.sleep(10)
    return list(resources(node, "certificate"))


def damaged_roles(node):
    if node != status()["patroni_leader"]["name"]:
        return []
    on(node, PSQL, ";".join(ROLE_FAULTS))
    found = on(node, "! patroni-system-roles check")
    assert all(text in found for text in ROLE_FAULTS.values()), found
    return [f"{node}/command:system-roles"] * len(ROLE_FAULTS)


def paused_services(node):
    faults = {
        "patronictl pause --wait": "Patroni is paused",
        f"{PSQL} -p 6432 -U pgbouncer -c 'DISABLE app' -c PAUSE": f"PgBouncer on {node} is paused",
        "runuser -u postgres -- pgbackrest stop": f"pgBackRest was stopped on {node}",
    }
    if node != status()["patroni_leader"]["name"]:
        faults[f"{PSQL} -c 'select pg_wal_replay_pause()'"] = f"WAL replay is paused on {node}"
    on(node, "; ".join(faults))
    return list(faults.values())


def missing_mounts(node):
    paths = [path for store in stores(node) for path in store["paths"]]
    on(node, "cat >>/etc/fstab", "".join(f"{path} {path} none bind,nofail\n" for path in paths))
    return [f"{path} on {node} is listed in /etc/fstab" for path in paths]


def while_stopped(node, script):
    """Runs a script for each store that the cluster can rebuild. A member may do so before any check notices."""
    paths = [path for store in stores(node) if store["is_protected"] for path in store["paths"]]
    units = " ".join(running_units(node))
    on(node, f"systemctl stop {units}; for path in {' '.join(paths)}; do {script}; done")
    on(node, f"systemctl start --no-block {units}")
    time.sleep(10)
    return ["etcd member"] * len(paths)


def emptied_stores(node):
    return while_stopped(node, "find $path -mindepth 1 -delete")


def outdated_stores(node):
    was_primary = node == status()["patroni_leader"]["name"]
    while_stopped(node, "cp -a $path $path.old")
    wait_until_clean()
    if was_primary:
        run("hacluster", "switchover", node, "--auto-approve")
    on(status()["patroni_leader"]["name"], f"{PSQL} app", "insert into rows default values; select pg_switch_wal()")
    wait_until_clean()
    return while_stopped(node, "rm -r $path; mv $path.old $path")


KINDS = [
    stopped_units,
    masked_units,
    foreign_owners,
    expired_certificates,
    damaged_roles,
    paused_services,
    missing_mounts,
    emptied_stores,
    outdated_stores,
]


def follow_printed_commands():
    for command in dict.fromkeys(re.findall(r"run `(hacluster (?!apply)[^`]*)`", "\n".join(status()["problems"]))):
        print("  following:", command, file=sys.stderr)
        run("sh", "-c", command)


def wait_until_clean():
    deadline = time.monotonic() + 150
    while (result := run("hacluster", "drift-check", check=False)).returncode:
        assert time.monotonic() < deadline, result.stdout + result.stderr
        time.sleep(2)


def count_rows(node):
    return int(on(node, f"{PSQL} app -c 'select count(*) from rows'"))


def run_round(kind, role):
    primary = status()["patroni_leader"]["name"]
    node = primary if role == "primary" else "node2" if primary == "node1" else "node1"
    print(time.strftime("%T"), kind.__name__, "on the", role, node, file=sys.stderr)
    rows = count_rows(primary)
    if not (expected := kind(node)):
        return 0
    report = run("hacluster", "--json", "drift-check", check=False)
    unnoticed = [text for text in expected if text not in report.stdout]
    assert report.returncode in (2, 4) and not unnoticed, f"{unnoticed} in {report.stdout}"
    follow_printed_commands()
    run("hacluster", "apply", "--auto-approve", "--no-diff")
    wait_until_clean()
    if kind is missing_mounts:
        on(node, "awk '/bind,nofail/ { print $2 }' /etc/fstab | xargs umount -l; sed -i /bind,nofail/d /etc/fstab")
    assert rows <= count_rows(node) == count_rows(status()["patroni_leader"]["name"])
    return len(expected)


if sys.argv[1:2] == ["expire"]:
    expire(*sys.argv[2:])
else:
    kinds = [kind for kind in KINDS if kind.__name__ in os.environ.get("HACLUSTER_LAB_PHASES", "")] or KINDS
    faults = sum(run_round(kind, role) for kind in kinds for role in ("replica", "primary"))
    print(f"{faults} faults of {len(kinds)} kinds noticed and repaired")
