"""Plans, deploys and reports Nomad jobs. A specification is read from standard input.

Each successful deployment is recorded in a Nomad variable, so every server can detect later changes to the job.
"""

import hashlib
import json
import re
import secrets
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from .api import SETTINGS, Failure, Json, RequestError, get, put, request, wait_until

RECORDS = "hacluster/jobs/"
# The fields that differ between a version of a job and a rollback to that version.
VOLATILE_FIELD = re.compile(r".*Index|Status.*|Version.*|Stable|SubmitTime|NomadTokenID")
# A job's tasks may read the variable with this prefix and the job's name.
VALUES = "nomad/jobs/"
ITEM_PREFIX = "hacluster_"
ITEM_REFERENCE = re.compile(rf" \.({ITEM_PREFIX}[0-9a-f]+)\.Value")
ENCODED_VALUE = re.compile(r'"([A-Za-z0-9+/=]+)"(?= \| base64Decode)')
CONFIDENTIAL_FIELD = re.compile(r"Env\[.*|EmbeddedTmpl|auth\[.*")


def fingerprint(job: Json) -> str:
    stable = {name: value for name, value in job.items() if not VOLATILE_FIELD.fullmatch(name)}
    return hashlib.sha256(json.dumps(stable, sort_keys=True).encode()).hexdigest()


def is_launcher(job: Json) -> bool:
    """Returns whether the job only creates other jobs, and has no allocations of its own."""
    return bool(job.get("Periodic") or job.get("ParameterizedJob"))


def runs_once(job: Json) -> bool:
    return job.get("Type") in ("batch", "sysbatch") and not is_launcher(job)


def wanted_count(job: Json) -> int:
    if is_launcher(job):
        return 0
    return 1 if job["Type"] in ("system", "sysbatch") else sum(group["Count"] for group in job["TaskGroups"])


def allocations(name: str) -> list[Json]:
    return list(get(f"job/{name}/allocations") or [])


def last_run_failed(name: str) -> bool:
    runs = [run for run in get(f"jobs?prefix={name}/") if run["Status"] == "dead"]
    groups = max(runs, key=lambda run: run["CreateIndex"])["JobSummary"]["Summary"].values() if runs else []
    return any(group["Failed"] and not group["Complete"] for group in groups)


def describe(name: str, record: Json) -> Json:
    state: Json = {"digest": record["digest"], "nodes": [], "is_batch": record["kind"] != "service"}
    # Nomad deletes a finished batch job after a few hours.
    if record["kind"] == "once":
        return state
    job = get(f"job/{name}")
    if not job or job["Stop"]:
        return state | {"drift": "stopped", "problem": "is stopped"}
    # An upgrade of Nomad can change the fingerprint, and a rollback changes the index.
    if str(job["JobModifyIndex"]) != record["index"] and fingerprint(job) != record["fingerprint"]:
        state["drift"] = "modified"
    used = set(ITEM_REFERENCE.findall(json.dumps(job)))
    if used and not used <= stored_values(name).keys():
        state["drift"] = "without its variable"
    nodes = sorted(one["NodeName"] for one in allocations(name) if one["ClientStatus"] == "running")
    if len(nodes) < wanted_count(job):
        state["problem"] = f"runs {len(nodes)} of {wanted_count(job)} allocations"
    elif is_launcher(job) and last_run_failed(name):
        state["problem"] = "failed in its last run"
    return state | {"nodes": nodes}


def report() -> None:
    names = [variable["Path"].removeprefix(RECORDS) for variable in get(f"vars?prefix={RECORDS}")]
    print(json.dumps({name: describe(name, get(f"var/{RECORDS}{name}")["Items"]) for name in names}))


def parse(name: str, text: str) -> Json:
    if not re.fullmatch(r"[A-Za-z0-9_-]{1,100}", name):
        raise Failure(f"the job name {name!r} must consist of at most 100 letters, digits, dashes and underscores")
    try:
        parsed = json.loads(text) if text.lstrip().startswith("{") else put("jobs/parse", {"JobHCL": text})
    except ValueError as error:
        raise Failure(f"the job {name} is not valid JSON: {error}") from None
    job: Json = parsed.get("Job", parsed)
    if job.get("ID") != name:
        raise Failure(f"the job is named {job.get('ID')!r}, but must be named {name!r} like its file")
    if job.get("Namespace") not in (None, "", "default"):
        raise Failure(f"the job {name} must be in the default namespace")
    return job


def stored_values(name: str) -> Json:
    return dict((get(f"var/{VALUES}{name}") or {}).get("Items", {}))


def template_action(text: str) -> str:
    """Returns an action of a Go template. Literal double braces would be evaluated when this file is rendered."""
    return "{" * 2 + text + "}" * 2


def hide_values(job: Json) -> Json:
    """Replaces the values in templates with `HideValues` by references, and returns the items of the job's variable.

    An item never changes, so a new value makes a new version of the job, and a rollback gets the old value.
    """
    items = stored_values(job["ID"])

    def reference(match: re.Match[str]) -> str:
        known = (key for key, value in items.items() if value == match[1] and key.startswith(ITEM_PREFIX))
        key = next(known, ITEM_PREFIX + secrets.token_hex(8))
        items[key] = match[1]
        return f".{key}.Value"

    for group in job.get("TaskGroups") or []:
        for template in (one for task in group.get("Tasks") or [] for one in task.get("Templates") or []):
            if template.pop("HideValues", False):
                # Nomad evaluates a template once before it has fetched the variable.
                start = template_action(f'with nomadVar "{VALUES}{job["ID"]}"')
                body = ENCODED_VALUE.sub(reference, template["EmbeddedTmpl"])
                template["EmbeddedTmpl"] = start + body + template_action("end")
                template["ErrMissingKey"] = True
    return items


def store_values(name: str, items: Json) -> None:
    if items != stored_values(name):
        request("PUT" if items else "DELETE", f"var/{VALUES}{name}", {"Items": items} if items else None)


def prune_values(name: str) -> None:
    """Deletes the items that neither a stored version of the job nor an unfinished periodic run refers to."""
    if items := stored_values(name):
        runs = [get(f"job/{run['ID']}") for run in get(f"jobs?prefix={name}/") if run["Status"] != "dead"]
        jobs = json.dumps([get(f"job/{name}/versions"), runs])
        store_values(name, {key: items[key] for key in items if key in jobs or not key.startswith(ITEM_PREFIX)})


def dry_run(job: Json) -> Any:
    """Returns the scheduler's diff, or fails if an allocation cannot be placed."""
    result = put(f"job/{job['ID']}/plan", {"Job": job, "Diff": True})
    for group, metrics in (result["FailedTGAllocs"] or {}).items():
        # The constraints of a system job select its nodes.
        if job.get("Type") not in ("system", "sysbatch") or metrics["NodesExhausted"]:
            reasons = [*(metrics["DimensionExhausted"] or []), *(metrics["ConstraintFiltered"] or [])]
            raise Failure(f"no client has room for the group {group}: {', '.join(reasons) or 'no client is eligible'}")
    return result["Diff"]


def changed_parts(title: str, diff: Json) -> Iterator[tuple[str, list[Json]]]:
    if diff["Type"] in ("Added", "Deleted"):
        yield f"{title}: {diff['Type'].lower()}", []
    if diff["Type"] != "Edited":
        return
    fields = []
    for field in diff.get("Fields") or []:
        old, new = field["Old"], field["New"]
        if CONFIDENTIAL_FIELD.fullmatch(field["Name"]):
            old, new = old and "(old value hidden)", new and "(new value hidden)"
        if field["Type"] != "None":
            fields.append({"name": field["Name"], "from": old, "to": new})
    if fields:
        yield title, fields
    for key, label in (("TaskGroups", "group "), ("Tasks", "task "), ("Objects", "")):
        for child in diff.get(key) or []:
            yield from changed_parts(f"{title}, {label}{child['Name']}", child)


def plan(name: str) -> None:
    try:
        job = parse(name, sys.stdin.buffer.read().decode())
        hide_values(job)
        parts = list(changed_parts(f"job {name}", dry_run(job)))
    except Failure as failure:
        parts = [(f"Nomad would reject this job now: {failure}", [])]
    print(json.dumps(parts))


def is_deployed(job: Json) -> bool:
    """Returns whether this version of the job is healthy or has finished. Fails if the version has failed."""
    # The latest deployment can already be the automatic rollback of this one.
    deployments = [
        one
        for one in get(f"job/{job['ID']}/deployments") or []
        if (one["JobCreateIndex"], one["JobVersion"]) == (job["CreateIndex"], job["Version"])
    ]
    if deployments:
        deployment = max(deployments, key=lambda one: one["CreateIndex"])
        if deployment["Status"] in ("failed", "cancelled"):
            raise Failure(f"the deployment of {job['ID']} failed: {deployment['StatusDescription']}")
        return bool(deployment["Status"] == "successful")
    current = [one for one in allocations(job["ID"]) if one["DesiredStatus"] == "run" and not one.get("NextAllocation")]
    states = [one["ClientStatus"] for one in current if one["JobVersion"] == job["Version"]]
    if "failed" in states:
        raise Failure(f"the job {job['ID']} failed")
    return states.count("complete" if runs_once(job) else "running") >= max(wanted_count(job), len(states))


def print_last_allocation(job: Json) -> None:
    """Prints the last events and the error output of the newest allocation of this version."""
    own = [one for one in allocations(job["ID"]) if one["JobVersion"] == job["Version"]]
    for allocation in sorted(own, key=lambda one: one["CreateIndex"])[-1:]:
        for task, state in (allocation["TaskStates"] or {}).items():
            for event in state["Events"][-5:]:
                print(f"{task} on {allocation['NodeName']}: {event['DisplayMessage']}", flush=True)
            options = ["-stderr", "-tail", "-c", "600", allocation["ID"], task]
            subprocess.run(["timeout", "10", "/usr/local/sbin/nomad", "alloc", "logs", *options])


def roll_back(failed: Json, previous: Json | None) -> str:
    path = f"job/{failed['ID']}"
    if not previous or previous["Stop"]:
        request("DELETE", path)
        return "the job was stopped"
    if previous["Version"] == failed["Version"]:
        return "the job is unchanged"
    # With `auto_revert`, Nomad has already started the rollback.
    if get(path)["Version"] == failed["Version"]:
        put(f"{path}/revert", {"JobID": failed["ID"], "JobVersion": previous["Version"]})
    wait_until("the rollback", SETTINGS["step_timeout"] * 0.15, lambda: is_deployed(get(path)))
    return "the previous version is running again"


def deploy(name: str) -> None:
    text = sys.stdin.buffer.read()
    wanted, path = parse(name, text.decode()), f"job/{name}"
    items = hide_values(wanted)
    dry_run(wanted)
    store_values(name, items)
    # Nomad does not repeat a batch job that it already knows.
    if runs_once(wanted) and get(path):
        request("DELETE", f"{path}?purge=true")
    previous = get(path)
    put(path, {"Job": wanted})
    job = get(path)
    try:
        wait_until(f"the job {name}", SETTINGS["step_timeout"] * 0.8, lambda: is_deployed(job))
    except Failure as failure:
        with suppress(RequestError):
            print_last_allocation(job)
        print(failure, flush=True)
        raise Failure(roll_back(job, previous)) from None
    record = {
        "digest": hashlib.sha256(text).hexdigest(),
        "index": str(job["JobModifyIndex"]),
        "fingerprint": fingerprint(job),
        "kind": "once" if runs_once(job) else "launcher" if is_launcher(job) else "service",
    }
    put(f"var/{RECORDS}{name}", {"Items": record})
    prune_values(name)


def remove(name: str) -> None:
    if get(f"job/{name}"):
        request("DELETE", f"job/{name}?purge=true")
    prune_values(name)
    request("DELETE", f"var/{RECORDS}{name}")
