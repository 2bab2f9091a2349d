"""Maintains the app that compose.json describes: app same|make ADDRESS SSH_USER STEP_SECONDS

`same` succeeds if the app runs with those settings. `make` changes it, and waits until its node accepts logins.
"""

import json
import sys
import time
from pathlib import Path

from hacluster_node.common import Json, capture, execute, read_object, write_durably

from .middleware import call

HERE = Path(sys.argv[0]).resolve().parent
NAME = "hacluster"
CONTAINER = f"ix-{NAME}-machine-1"
COPIED_KEYS = HERE / "authorized_keys"
NODE_KEYS = HERE / "machine/root/.ssh/authorized_keys"
STARTED = time.monotonic()


def pause(state: str) -> None:
    """Sleeps for a second, or exits with the container's log if the deadline has passed."""
    # The program must report a timeout itself, before `ssh.step_timeout` ends the step.
    if time.monotonic() > STARTED + 0.9 * int(STEP_SECONDS):
        print(capture("docker", "logs", "--tail", "10", CONTAINER).stdout, file=sys.stderr)
        sys.exit(f"timed out: {state}. Run `hacluster apply` again to keep waiting, or raise `ssh.step_timeout`")
    time.sleep(1)


def run_job(method: str, *arguments: object) -> None:
    """A restart of the middleware forgets a job, which continues nevertheless."""
    query = [["id", "=", call(method, *arguments)], ["method", "=", method]]
    while (jobs := call("core.get_jobs", query)) and jobs[0]["state"] in ("WAITING", "RUNNING"):
        pause(f"{method} is still running in TrueNAS")
    if jobs and jobs[0]["state"] != "SUCCESS":
        print(execute("tail", "-n", "5", "/var/log/app_lifecycle.log").stdout, file=sys.stderr)
        sys.exit(f"{method}: {jobs[0]['error']}")


def own_interface() -> str:
    for interface in json.loads(execute("ip", "-j", "-4", "address").stdout):
        if any(one["local"] == ADDRESS for one in interface["addr_info"]):
            return str(interface["ifname"])
    sys.exit(f"no interface of TrueNAS has the address {ADDRESS}")


def desired_config() -> Json:
    compose = read_object(HERE / "compose.json")
    options = compose["networks"]["lan"]["driver_opts"]
    options["parent"] = options["parent"] or own_interface()
    return compose


def app_state() -> str | None:
    return next((app["state"] for app in call("app.query", [["id", "=", NAME]])), None)


def has_desired_config() -> bool:
    stored, compose = call("app.config", NAME), desired_config()
    # The image only seeds the node's files, so a new digest of the same tag is not worth a restart.
    for config in (stored, compose):
        service = config.get("services", {}).get("machine", {})
        service["image"] = service.get("image", "").partition("@")[0]
    return bool(stored == compose)


def is_ssh_active() -> bool:
    return not execute("docker", "exec", CONTAINER, "systemctl", "-q", "is-active", "ssh").returncode


def read_lines(file: Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []


def truenas_keys() -> list[str]:
    """Returns the authorized keys of the SSH user on TrueNAS, or the last copy if there are none."""
    home = execute("getent", "passwd", SSH_USER).stdout.split(":")[5]
    return read_lines(Path(home, ".ssh/authorized_keys")) or read_lines(COPIED_KEYS)


def node_keys() -> list[str]:
    """Returns the keys of TrueNAS, followed by those that were added on the node itself."""
    keys = truenas_keys()
    copied = keys + read_lines(COPIED_KEYS)
    return keys + [line for line in read_lines(NODE_KEYS) if line not in copied]


def has_current_keys() -> bool:
    is_node_current = not NODE_KEYS.exists() or set(read_lines(NODE_KEYS)) == set(node_keys())
    return is_node_current and read_lines(COPIED_KEYS) == truenas_keys()


def copy_keys() -> None:
    if not truenas_keys():
        sys.exit(f"cannot authorize a key on the node: {SSH_USER} has no ~/.ssh/authorized_keys on TrueNAS")
    # The start script installs the copy on a new node.
    if NODE_KEYS.exists():
        write_durably(NODE_KEYS, "".join(f"{key}\n" for key in node_keys()))
    write_durably(COPIED_KEYS, "".join(f"{key}\n" for key in truenas_keys()))


def make() -> None:
    if not has_current_keys() or app_state() is None:
        copy_keys()
    if app_state() is None:
        run_job("app.create", {"app_name": NAME, "custom_app": True, "custom_compose_config": desired_config()})
    elif not has_desired_config():
        run_job("app.update", NAME, {"custom_compose_config": desired_config()})
    # An update does not start a stopped app.
    if app_state() == "STOPPED":
        run_job("app.start", NAME)
    while not is_ssh_active():
        pause("the node's SSH server has not started")


def is_current() -> bool:
    return app_state() not in (None, "STOPPED") and has_desired_config() and has_current_keys() and is_ssh_active()


if __name__ == "__main__":
    ACTION, ADDRESS, SSH_USER, STEP_SECONDS = sys.argv[1:]
    if ACTION == "same":
        sys.exit(not is_current())
    make()
