"""Runs the real hacluster-data with real restic for several nodes, in a private mount namespace.

Each node has its own directory, which is at
/mnt/node while the node is selected. A stand-in for systemctl reports that no unit runs.
"""

import base64
import functools
import hashlib
import json
import os
import shutil
import subprocess
from pathlib import Path

PROGRAM = ("-m", "hacluster_node.data_backup.main")
ROOT = Path("/mnt")
NODE, REPOSITORY = ROOT / "node", ROOT / "repository"
SYSTEMCTL = "#!/bin/sh\ncase $* in *User,Group*) cat /mnt/account ;; esac\n"


def run(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, **options).stdout


def restic(*arguments):
    return run(
        "restic", "--no-cache", "--no-lock", "-r", REPOSITORY, *arguments, env=os.environ | {"RESTIC_PASSWORD": "x"}
    )


def cheap_key(master):
    """Returns a key file that opens at once. With its own parameters, each start of restic takes half a second."""
    salt, nonce = os.urandom(64), os.urandom(16)
    key = hashlib.scrypt(b"x", salt=salt, n=16, r=8, p=1, dklen=64)
    encrypted = run("openssl", "enc", "-aes-256-ctr", "-K", key[:32].hex(), "-iv", nonce.hex(), input=master)
    pad = run("openssl", "enc", "-aes-128-ecb", "-nopad", "-K", key[32:48].hex(), input=nonce)
    mac = run("openssl", "mac", "-binary", "-macopt", f"hexkey:{(key[48:] + pad).hex()}", "poly1305", input=encrypted)
    salt, data = (base64.b64encode(value).decode() for value in (salt, nonce + encrypted + mac))
    return json.dumps({"kdf": "scrypt", "N": 16, "r": 8, "p": 1, "salt": salt, "data": data}).encode()


@functools.cache
def isolate():
    assert os.readlink("/proc/self/ns/mnt") != os.readlink(f"/proc/{os.getppid()}/ns/mnt"), "run this in `unshare -mn`"
    for directory in (ROOT, "/run", "/var/lib", "/var/cache"):
        run("mount", "-t", "tmpfs", "tmpfs", directory)
    run("cp", "-a", "/etc", ROOT)
    run("mount", "--bind", ROOT / "etc", "/etc")
    Path("/etc/hacluster/data").mkdir(parents=True, exist_ok=True)
    Path("/var/lib/hacluster-data").symlink_to(NODE / "state")
    (ROOT / "systemctl").write_text(SYSTEMCTL)
    (ROOT / "systemctl").chmod(0o755)
    restic("init")
    key = cheap_key(restic("cat", "masterkey"))
    next((REPOSITORY / "keys").iterdir()).unlink()
    (REPOSITORY / "keys" / hashlib.sha256(key).hexdigest()).write_bytes(key)
    REPOSITORY.rename(ROOT / "empty")


def delete(path):
    for inner in [*path.glob("*"), path]:
        if inner.is_mount():
            run("umount", inner)
    shutil.rmtree(path, ignore_errors=True)


class Store:
    def __init__(self, nodes, paths):
        isolate()
        for directory in ROOT.glob("node*"):
            delete(directory)
        (ROOT / "account").write_text("")
        self.nodes, self.paths, self.node, self.settings = nodes, paths, None, {}
        self.program = PROGRAM
        self.replace_repository()
        self.select(nodes[0])

    def replace_repository(self):
        delete(REPOSITORY)
        delete(Path("/var/cache/hacluster-data"))
        shutil.copytree(ROOT / "empty", REPOSITORY)

    def select(self, node):
        if self.node:
            NODE.rename(ROOT / f"node-{self.node}")
        (ROOT / f"node-{node}/state").mkdir(parents=True, exist_ok=True)
        (ROOT / f"node-{node}").rename(NODE)
        self.node = node

    def reinstall(self):
        delete(NODE)
        (NODE / "state").mkdir(parents=True)

    def replace_disk(self, path):
        """As with ext4, the root of every tmpfs has the same inode."""
        delete(NODE / path)
        (NODE / path).mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", NODE / path)

    def write(self, path, name, text):
        (NODE / path).mkdir(exist_ok=True)
        (NODE / path / name).write_text(text)

    def files(self, path):
        return {file.name: file.read_text() for file in (NODE / path).glob("[!.]*")}

    def call(self, command, *arguments):
        """Returns whether the command succeeded, and leaves its output in `output`."""
        settings = dict.fromkeys(["dump", "load", "verify", "stop", "has_copy", "is_replicated"], "")
        settings |= {"name": "shop", "node": self.node, "nodes": self.nodes, "units": ["shop.service"], "copy": "stop"}
        settings |= {"paths": [str(NODE / path) for path in self.paths], "schedule": "daily", "test_schedule": "daily"}
        settings |= {"retention_days": 0, "repository": {"url": str(REPOSITORY), "options": [], "cipher": "x"}}
        Path("/etc/hacluster/data/shop.json").write_text(json.dumps(settings | self.settings))
        program = ["/usr/bin/python3", "-BS", *self.program, command, "shop", *arguments]
        result = subprocess.run(
            program, capture_output=True, text=True, env=os.environ | {"PATH": f"{ROOT}:{os.defpath}"}
        )
        self.output = result.stdout + result.stderr
        assert "Traceback" not in self.output, self.output
        return result.returncode == 0

    def require(self, command, *arguments):
        assert self.call(command, *arguments), self.output
        return self.output

    def latest(self):
        return [backup for backup in json.loads(self.require("backups")) if backup["is_latest"]]

    def restore(self, *mappings, backup="latest"):
        return self.call("fetch", backup, *mappings) and all(map(self.call, ["stop", "replace", "start"]))
