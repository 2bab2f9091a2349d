#!/usr/bin/env python3
"""Reads changed paths from standard input, and prints the tests that concern them, one on each line.

concerns.py unit|integration COMMIT   prints arguments for that test binary
concerns.py drills FILE               prints those of the drill names in FILE that concern the changes
"""

import re
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

# The integration tests for each pattern of paths, besides those that are named after a path's subject.
INTEGRATION_TESTS = {
    r"\.md$|^docs/|^src/cmd/": "readme:: cli_reference::",
    r"^docs/|^playbooks/|^src/inventory/|^tests/promises": "reference::",
    r"^(src|templates|playbooks)/": "architecture::",
    r"^(playbooks|templates)/": "playbooks::comments:: playbooks::declarations:: playbooks::restart_policy:: "
    "playbooks::shell:: playbooks::systems:: the_alert_reference offline::",
    r"^node/": "playbooks::programs::",
    r"^inventories/": "offline:: inventory::layout:: readme:: vagrant::",
    r"^src/inventory/|^tests/cases/(inventory|foreign|values)": "inventory::every inventory::hints:: "
    "inventory::values:: inventory::foreign:: inventory::proposals:: validate:: aliases::",
    r"^src/(facts|plan|playbook)/|^tests/cases/": "cases::",
    r"^src/cmd/": "cli:: completions::",
    r"^(Cargo\.|build\.rs|src/(main|lib)\.rs)": "cli:: compat::stored::",
    r"^src/(base|secrets)/": "properties::",
    r"^src/(connection|project|transport|workspace)/": "ssh:: team::",
    r"^src/report/": "error_messages:: properties::output::",
    r"^tests/compat/": "compat::",
    r"^tests/playbooks/alert": "playbooks::alerts::",
    r"^tests/playbooks/pairs": "playbooks::pairs::",
}
# The starts of the names of tests that take minutes, by module. They run only if their whole module is selected.
SLOW_TESTS = {"playbooks::alerts::": ("a", "every"), "playbooks::pairs::": ("every_pair",)}
# The playbooks of the directories in src/component that are not named after one.
COMPONENT_PLAYBOOKS = {
    "alertmanager": ["monitoring"],
    "inspection": ["recorder"],
    "overlay": ["wireguard", "tailscale"],
    "pgbackrest": ["backup"],
    "postgres": ["patroni"],
}
# The drills for the commands that nearly every drill runs. Other commands get all drills that run them.
COMMAND_DRILLS = {
    "drift": ["drift-file", "drift-table", "drift-timer", "drift-cron", "pending-configuration"],
    "status": ["diagnostics", "plan-writes-nothing", "year"],
}
# The drills for a change to the engine, or to the lab's own code.
ENGINE_DRILLS = ("apply-fresh-hosts", "second-apply", "drift-file", "unreachable-host", "rolling-restart-for-setting")
ENGINE_PATHS = r"^src/(base|connection|exec|facts|pipeline|plan|playbook|project|transport|workspace)/"
ENGINE_PATHS += r"|^src/cmd/(apply|plan)\b"
ENGINE_PATHS += r"|^tests/lab/(lab|lib/.*|\w+\.rs)$"


def playbooks_of(path):
    """Returns the playbooks that a file is, belongs to, or is named by."""
    match path.split("/"):
        case ["playbooks", name]:
            return {name.removesuffix(".toml")}
        case ["templates", directory, *rest]:
            name = "/".join([directory, *rest])
            return {directory} | {file.stem for file in ROOT.glob("playbooks/*.toml") if name in file.read_text()}
        case ["node", _, directory, _]:
            texts = {file.stem: file.read_text() for file in ROOT.glob("playbooks/*.toml")}
            return set(COMPONENT_PLAYBOOKS.get(directory, [])) | {
                name for name, text in texts.items() if f'program = "{directory}.' in text
            }
        case ["src", "component", directory, _, *_]:
            return set(COMPONENT_PLAYBOOKS.get(directory, [directory]))
    return set()


def supporting_tests(path):
    """Returns the drills and test files that tests/support.toml lists for the playbooks of a file."""
    rows = tomllib.loads((ROOT / "tests/support.toml").read_text())["component"]
    playbooks = {name.replace("_", "-") for name in playbooks_of(path)}
    rows = [row for row in rows if playbooks & {name.replace("_", "-") for name in row.get("playbooks", [])}]
    return {test for row in rows for test in row.get("real", []) + row.get("stand_in", [])}


def command_of(path):
    found = re.match(r"src/cmd/(\w+)", path)
    return found and found[1]


def subjects(path):
    names = {*playbooks_of(path), command_of(path), "secrets" if path.startswith("src/secrets/") else None}
    return {name.replace("-", "_") for name in names if name}


def module_of(path):
    """Returns the Rust module of a test file, or of the data and scripts beside it."""
    parts = Path(path).with_suffix("").parts[1:]
    while parts and not any(
        ROOT.joinpath("tests", *parts[:-1], parts[-1] + end).exists() for end in (".rs", "/mod.rs")
    ):
        parts = parts[:-1]
    return "::".join(parts) + "::" if parts and parts[0] != "lab" else None


def has_changed_alerts(path, commit):
    if path.startswith("templates/monitoring/") and "rules" in path:
        return True
    if not re.fullmatch(r"playbooks/.*\.toml", path):
        return False
    old = subprocess.run(["git", "show", f"{commit}:{path}"], cwd=ROOT, capture_output=True, text=True).stdout
    new = (ROOT / path).read_text() if (ROOT / path).exists() else ""
    try:
        return tomllib.loads(old).get("alert") != tomllib.loads(new).get("alert")
    except tomllib.TOMLDecodeError:
        # The other tests report the syntax error.
        return False


def integration_tests(paths, commit):
    filters = set()
    for path in paths:
        filters.update(*(tests.split() for pattern, tests in INTEGRATION_TESTS.items() if re.search(pattern, path)))
        filters.update(module_of(file) for file in {path, *supporting_tests(path)} if file.startswith("tests/"))
        filters.update(subjects(path))
        if has_changed_alerts(path, commit):
            filters.add("playbooks::alerts::")
    filters.discard(None)
    unselected = (module for module in SLOW_TESTS if module not in filters)
    skips = [f"--skip={module}{start}" for module in unselected for start in SLOW_TESTS[module]]
    return [*sorted(filters), *skips] if filters else []


def unit_tests(paths, _commit):
    filters = set()
    for path in paths:
        filters.update(subjects(path))
        parts = Path(path).with_suffix("").parts
        if parts[0] == "src" and len(parts) > 2:
            filters.add("::".join(parts[1:3] if parts[1] in ("cmd", "component") else parts[1:2]) + "::")
            layers = ("cmd", "connection", "health", "pipeline", "plan", "project", "report", "workspace")
            filters.update(["cmd::tests::"] if parts[1] in layers else [])
    return sorted(filters)


def drills_in(path, names):
    """Returns the drills that a file defines, or else those of the nearest module that it belongs to."""
    path = ROOT / path
    directories = [parent for parent in path.parents if ROOT / "tests/lab/drills" in parent.parents]
    groups = [[path.with_suffix(".rs")], *([one.with_suffix(".rs"), *one.glob("*.rs")] for one in directories)]
    for files in groups:
        text = "".join(file.read_text() for file in files if file.exists())
        if found := names & set(re.findall(r'(?:name: |\w\(\s*)"([\w-]+)",', text)):
            return found
    return set()


def files_that_match(pattern):
    files = (file for file in ROOT.glob("tests/lab/drills/**/*") if file.suffix in (".rs", ".sh"))
    return [file for file in files if re.search(pattern, file.read_text())]


def drills(paths, names_file):
    names, found = set(Path(names_file).read_text().split()), set()
    for path in paths:
        found |= supporting_tests(path)
        if re.search(ENGINE_PATHS, path):
            found.update(ENGINE_DRILLS)
        elif path.startswith("tests/lab/drills/"):
            users = files_that_match(re.escape(Path(path).name)) if not drills_in(path, names) else []
            found.update(*(drills_in(file, names) for file in [path, *users]))
        elif (command := command_of(path)) in COMMAND_DRILLS:
            found.update(COMMAND_DRILLS[command])
        elif command:
            command = command.replace("_", "-")
            found.update(*(drills_in(file, names) for file in files_that_match(rf'(\["|hacluster ){command}\b')))
    return sorted(found & names)


if __name__ == "__main__":
    select = {"unit": unit_tests, "integration": integration_tests, "drills": drills}[sys.argv[1]]
    sys.stdout.writelines(f"{line}\n" for line in select(sys.stdin.read().splitlines(), sys.argv[2]))
