"""Runs the real programs' checkers on the files of each node, in a Debian system with the node's release."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

import packages
from cluster import HERE, read_table

SETTINGS = read_table("checkers.toml")
UNITS = "/etc/systemd/system/"
MARKER = "@@ result"
INTERPRETERS = {
    "sh": 'sh -n "$FILE"',
    "bash": 'bash -n "$FILE"',
    "python3": """python3 -S -c 'import sys; compile(open(sys.argv[1]).read(), sys.argv[1], "exec")' "$FILE" """,
    "perl": 'perl -c "$FILE"',
}


@dataclass(frozen=True)
class Check:
    release: str
    path: str
    command: str


def commands_for(node, file):
    """Returns the commands that check a file, each with whether PGDG supplies the program."""
    entries = [entry for entry in SETTINGS["checker"] if file.matches(entry["files"])]
    commands = [(guarded(node, entry), entry.get("from_pgdg", False)) for entry in entries if "run" in entry]
    if (validate := file.fields["validate"]) and not any("skip_validate" in entry for entry in entries):
        commands.append((validate.replace("%s", '"$FILE"'), any(entry.get("from_pgdg") for entry in entries)))
    if shebang := re.match(r"#!\S*/(?:env )?(\w+)", file.text):
        commands.append((INTERPRETERS[shebang[1]], False))
    return commands


def guarded(node, entry):
    """Returns the command of a checker, which succeeds at once if the node's precondition refuses the file."""
    steps = (step for step in node.of_kind("assert") if step.name == entry.get("precondition"))
    return "".join(f"sh -c {quote(step.fields['shell'][0])} || exit 0\n" for step in steps) + entry["run"]


def is_unit_file(path):
    return path.startswith(UNITS)


def unit_of(path):
    return path.removeprefix(UNITS).split("/")[0].removesuffix(".d")


def inputs_of(node, file):
    """Returns what the result of a check depends on: the file, and the managed paths that it names."""
    named = (other for other in node.resources for path in other.paths if path in file.text)
    return file.text, tuple((other.name, None if is_unit_file(file.name) else other.text) for other in named)


def new_checks(cluster, node, seen):
    """Returns the checks of a node that no earlier node has with the same inputs."""
    release = packages.release_of(cluster)
    checks, units = [], {}
    for path, file in node.files.items():
        if is_unit_file(path):
            units.setdefault(unit_of(path), []).append(inputs_of(node, file))
        for command, is_from_pgdg in commands_for(node, file):
            is_newer = is_from_pgdg and cluster.variables["postgres"]["packages"] == "pgdg"
            check = Check(packages.NEWEST if is_newer else release, path, command)
            # A checker that reads the variable ROLES depends on them.
            key = check, inputs_of(node, file), "ROLES" in command and tuple(node.roles)
            if key not in seen:
                seen.add(key)
                checks.append(check)
    new_units = {(release, unit, tuple(inputs)) for unit, inputs in units.items()} - seen
    seen |= new_units
    if names := sorted(unit for _, unit, _ in new_units):
        checks.append(Check(release, "units", f"UNITS={quote(' '.join(names))}\n{SETTINGS['verify_units']}"))
    return checks


def write_files(cluster, node, root):
    def write(path, text, mode=0o644):
        target = root / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(text)
        target.chmod(mode)

    for directory in node.of_kind("directory"):
        (root / directory.name.lstrip("/")).mkdir(parents=True, exist_ok=True)
    for path, file in node.files.items():
        write(path, file.text, int(file.fields["mode"], 8))
    for certificate in node.of_kind("certificate"):
        write(certificate.fields["cert"], cluster.certificate)
        write(certificate.fields["key"], cluster.key, 0o600)
    for link in node.of_kind("link"):
        (root / link.name.lstrip("/")).parent.mkdir(parents=True, exist_ok=True)
        (root / link.name.lstrip("/")).symlink_to(link.fields["target"])
    for download in node.of_kind("download"):
        write(download.paths[0], '#!/bin/sh\necho "$0 is a vendor download, and is not available" >&2\nexit 1\n', 0o755)


def install_package(node, root):
    """Provides the package behind the node's launchers, which some checkers run."""
    shutil.copytree(HERE / "../../../node", root / "usr/local/lib/hacluster/node")
    for file in node.files.values():
        for path in re.findall(r'"/(usr/local/lib/hacluster/programs/[^"]+)"', file.text):
            (root / path).parent.mkdir(exist_ok=True)
            (root / path).unlink(missing_ok=True)
            (root / path).symlink_to("../node")


def copy_conda_programs(checks, root):
    tools = Path(os.environ.get("HACLUSTER_TOOLS", Path.home() / ".cache/hacluster-tools"))
    for path, build in SETTINGS["conda"].items():
        if any(path in check.command for check in checks):
            name = Path(path).name
            directory = tools / f"{name}-{build['version']}"
            command = [HERE / "../../program", directory, name, build["version"], build["sha256"]]
            subprocess.run(command, stdout=sys.stderr, check=True)
            shutil.copy(directory / "bin" / name, root / path.lstrip("/"))


def script_for(cluster, node, checks):
    variables = {
        "CLUSTER": cluster.variables["cluster"]["name"],
        "ROLES": f" {' '.join(node.roles)} ",
        "USERS": " ".join(user.name for user in node.of_kind("user")),
        "POSTGRES_VERSION": str(cluster.variables["postgres"]["version"]),
    }
    lines = [f"export {name}={quote(value)}" for name, value in variables.items()]
    lines += ["set -e", SETTINGS["prepare"], "set +e"]
    for check in checks:
        lines.append(f"FILE={quote(check.path)} timeout 120 sh -c {quote(check.command)} </dev/null 2>&1")
        lines.append(f'echo "{MARKER} $?"')
    return "\n".join(lines)


def run(cluster, node, checks):
    """Runs checks of one release, and returns their faults."""
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory) / "files"
        write_files(cluster, node, root)
        install_package(node, root)
        copy_conda_programs(checks, root)
        shutil.copy(HERE / "start-unit", root)
        (root / "checks").write_text(script_for(cluster, node, checks))
        command = [HERE / "sandbox", packages.system_root(checks[0].release), directory, node.address]
        result = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    results = re.findall(rf"(?s)(.*?){MARKER} (\d+)\n", result.stdout)
    if result.returncode or len(results) != len(checks):
        return [f"the sandbox failed: {result.stdout}{result.stderr}"]
    failed = ((check, output) for check, (output, status) in zip(checks, results, strict=True) if status != "0")
    return [f"{check.path} is rejected on {check.release}: {output.strip()[-1500:]}" for check, output in failed]


def check_coverage(cluster, counts):
    """Each file has a checker, or is listed as unchecked."""
    patterns = [pattern for entry in SETTINGS["unchecked"] for pattern in entry["files"]]
    for node in cluster.nodes:
        for path, file in node.files.items():
            if is_unit_file(path) or commands_for(node, file):
                counts["files with a checker"] += 1
            elif file.matches(patterns):
                counts["files without a checker"] += 1
            else:
                yield node, f"{path} has no checker; add one to checkers.toml, or list the file as unchecked"


def faults(clusters, counts):
    os.umask(0o022)
    seen, jobs = set(), []
    for cluster in clusters:
        for node in cluster.nodes:
            checks = new_checks(cluster, node, seen)
            for release in {check.release for check in checks}:
                own = [check for check in checks if check.release == release]
                if packages.is_available(release):
                    jobs.append((cluster, node, own))
                else:
                    counts[f"checks on {release} left to the full tier"] += len(own)
    counts["distinct checks"] = len(seen)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for (cluster, node, _), found in zip(jobs, pool.map(lambda job: run(*job), jobs), strict=True):
            yield from ((cluster, node, fault) for fault in found)
