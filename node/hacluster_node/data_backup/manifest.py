"""The manifest of a backup, and the checks and repairs of restored files that it permits."""

import grp
import json
import os
import pwd
import shlex
import stat
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from hacluster_node.common import Failure

# The other keys of the manifest are absolute paths, or "dump".
ORIGIN = "origin"


def local_users() -> dict[str, int]:
    return {user.pw_name: user.pw_uid for user in pwd.getpwall()}


def local_groups() -> dict[str, int]:
    return {group.gr_name: group.gr_gid for group in grp.getgrall()}


def walk(path: Path) -> Iterator[Path]:
    yield path
    for directory, directories, files in os.walk(path):
        yield from (Path(directory, name) for name in directories + files)


@dataclass
class Manifest:
    """A backup of release 0.3.0 has only `sources`."""

    # The location in the snapshot of each declared path, or of the dump.
    sources: dict[str, Path]
    nodes: list[str] = field(default_factory=list)
    # The users and groups that the store's units run as.
    accounts: list[str] = field(default_factory=list)
    users: dict[str, int] = field(default_factory=dict)
    groups: dict[str, int] = field(default_factory=dict)

    @classmethod
    def parse(cls, text: str) -> "Manifest":
        fields = json.loads(text)
        origin = fields.pop(ORIGIN, {})
        return cls({name: Path(path) for name, path in fields.items()}, **origin)

    def to_json(self) -> str:
        origin = {key: value for key, value in vars(self).items() if key != "sources"}
        return json.dumps({**self.sources, ORIGIN: origin}, default=str)

    def assign(self, targets: list[str], renames: dict[str, str], command: str) -> dict[str, Path]:
        """Returns the source of each target. Fails unless every source has a target, or is renamed to nothing."""
        if self.sources and ("dump" in self.sources) != ("dump" in targets):
            raise Failure(f"the backup contains {', '.join(self.sources)}, but not {', '.join(targets)}")
        if len(self.sources) == len(targets) == 1:
            renames = renames or dict(zip(self.sources, targets, strict=True))
        pairs = [(target, name) for name in self.sources if (target := renames.get(name, name))]
        assigned = {target: self.sources[name] for target, name in pairs if target in targets}
        if len(assigned) == len(pairs) and renames.keys() <= self.sources.keys() and (assigned or not self.sources):
            return assigned
        unused = (target for target in targets if target not in self.sources)
        options = [
            f" --map {shlex.quote(name + '=' + next(unused, ''))}" for name in self.sources if name not in targets
        ]
        raise Failure(
            f"the backup has {', '.join(self.sources)}, but the store has {', '.join(targets)}. "
            f"Give each path of the backup its own path of the store, or none to skip it: `{command}{''.join(options)}`"
        )

    def map_owners(self, restored: Path, target: Path) -> None:
        """Gives the service's files to its accounts on this node, whose IDs depend on the order of installation.

        Other IDs stay, because they can belong to a container and only coincide with an account of the node.
        """
        users, groups, names = local_users(), local_groups(), set(self.accounts)
        if missing := names & (self.users.keys() - users.keys() | self.groups.keys() - groups.keys()):
            raise Failure(f"the data belongs to {min(missing)}, which this node lacks; run `hacluster apply` first")
        if target.exists():
            names |= {name for name, number in users.items() if number == target.stat().st_uid}
            names |= {name for name, number in groups.items() if number == target.stat().st_gid}
        primary_groups = {pwd.getpwnam(name).pw_gid for name in names & users.keys()}
        names |= {name for name, number in groups.items() if number in primary_groups}
        uids = {old: users[name] for name, old in self.users.items() if name in names and name in users}
        gids = {old: groups[name] for name, old in self.groups.items() if name in names and name in groups}
        moved = {old: name for name, old in self.users.items() if users.get(name) != old and old not in uids}
        linked = set()
        for path in walk(restored):
            status = path.lstat()
            if name := moved.pop(status.st_uid, None):
                print(f"warning: files in {target} keep the user ID {status.st_uid}, which is no longer that of {name}")
            owner = uids.get(status.st_uid, status.st_uid), gids.get(status.st_gid, status.st_gid)
            if owner != (status.st_uid, status.st_gid) and status.st_ino not in linked:
                linked.update([status.st_ino] * (status.st_nlink > 1))
                os.lchown(path, *owner)
                if not stat.S_ISLNK(status.st_mode):
                    path.chmod(stat.S_IMODE(status.st_mode))  # A change of the owner clears the setuid bit.


def compare(listing: Path, source: Path, target: Path) -> int:
    """Requires each entry of `source` in the output of `restic ls --json` to be in `target`. Counts the files."""
    kinds, count = {"file": stat.S_ISREG, "dir": stat.S_ISDIR, "symlink": stat.S_ISLNK}, 0
    with listing.open("rb") as lines:
        for entry in map(json.loads, lines):
            # restic cannot list a name that is not UTF-8.
            if entry.get("type") not in kinds or chr(0xFFFD) in entry["path"]:
                continue
            listed = Path(entry["path"])
            if not listed.is_relative_to(source) or listed.is_relative_to(source / "lost+found"):
                continue
            path, is_file = target / listed.relative_to(source), entry["type"] == "file"
            has_kind = os.path.lexists(path) and kinds[entry["type"]](path.lstat().st_mode)
            if not has_kind or (is_file and path.lstat().st_size != entry.get("size", 0)):
                raise Failure(f"{path} differs from the backup after the restore")
            count += is_file
    return count
