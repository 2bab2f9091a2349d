"""Compares a data store with a model over random events: model.py SEED STEPS.

The invariants: a service never starts without data that a backup has, the last good backup never expires after a loss,
and a restore that succeeds returns the right files.
"""

import json
import random
import sys
from collections import Counter
from dataclasses import dataclass

from store import NODE, Store, delete, restic

# The steps with their weights.
STEPS = {"write": 3, "back_up": 4, "start": 4, "restore": 5, "lose_path": 1, "lose_disk": 2, "lose_node": 1}
STEPS |= {"lose_repository": 0.4, "rename_path": 1, "add_node": 0.5, "remove_node": 0.7, "move": 0.7, "expire": 1}
STEPS |= {"accept": 0.5}


@dataclass
class Backup:
    id: str
    node: str
    nodes: list
    # The files of each path, in the order of the store's paths.
    files: dict


class Model:
    def __init__(self, seed):
        self.random, self.store, self.serial = random.Random(seed), Store(["n1", "n2"], ["db", "media"]), 0
        # The newest backup of each node, oldest first, and the nodes that lack their data.
        self.backups, self.lost, self.seen = [], {"n1", "n2"}, Counter()
        for node in self.store.nodes:
            self.store.select(node)
            self.store.replace_disk("media")
            self.back_up()

    def candidates(self):
        """Returns the backups that the selected node may have to continue, newest first."""
        node, nodes = self.store.node, self.store.nodes
        left = (one for one in reversed(self.backups) if one.node == node or one.node not in nodes)
        return [one for one in left if one.node == node or node not in one.nodes]

    def guarded(self, command):
        is_refused = self.store.node in self.lost and bool(self.candidates())
        assert self.store.call(command) != is_refused, f"expected a refusal: {is_refused}. {self.store.output}"
        self.seen[f"{command} {'refused' if is_refused else 'passed'}"] += 1
        return not is_refused

    def start(self):
        """A service that starts fills its paths."""
        if self.guarded("guard"):
            self.lost.discard(self.store.node)
            self.write()
            self.store.require("guard")

    def write(self):
        """While the data is lost, the writer is some other program."""
        self.serial += 1
        for path in self.store.paths:
            self.store.write(path, f"{path}-{self.serial}", f"{self.store.node} {self.serial}")

    def back_up(self):
        store = self.store
        self.write()
        if self.guarded("back-up"):
            self.lost.discard(store.node)
            files = {path: store.files(path) for path in store.paths}
            self.backups = [one for one in self.backups if one.node != store.node]
            self.backups.append(Backup(store.latest()[0]["id"], store.node, list(store.nodes), files))
        present = {one["short_id"] for one in json.loads(restic("snapshots", "--json"))}
        assert {one.id for one in self.backups} <= present, "the last backup of a node has expired"

    def expire(self):
        """The store keeps only three backups."""
        for _ in range(3):
            self.back_up()

    def restore(self):
        store, candidates = self.store, self.candidates()
        if not candidates:
            assert not store.restore()
            return
        backup = candidates[0]
        offered = [one["id"] for one in store.latest()]
        assert offered == [backup.id] or (backup.node != store.node and backup.id in offered), offered
        pairs = zip(backup.files, store.paths, strict=True)
        mappings = [f"{NODE / old}={NODE / new}" for old, new in pairs if old != new]
        assert not mappings or not store.restore(backup=backup.id), "a path was skipped"
        assert store.restore(*mappings, backup=backup.id), store.output
        assert [store.files(path) for path in store.paths] == list(backup.files.values())
        self.lost.discard(store.node)
        self.seen["restored"] += 1

    def accept(self):
        self.store.require("accept")
        self.lost.discard(self.store.node)
        self.start()

    def lose_path(self):
        delete(NODE / self.random.choice(self.store.paths))
        self.lost.add(self.store.node)

    def lose_disk(self):
        self.store.replace_disk(self.store.paths[1])
        self.lost.add(self.store.node)

    def lose_node(self):
        self.store.reinstall()
        self.lost.add(self.store.node)

    def lose_repository(self):
        """A node that has refused to start keeps refusing, so the operator accepts each loss."""
        self.store.replace_repository()
        self.backups = []
        for node in sorted(self.lost & set(self.store.nodes)):
            self.store.select(node)
            self.accept()

    def rename_path(self):
        """The operator moves the files on some nodes, and forgets the others."""
        self.serial += 1
        old, self.store.paths[0] = self.store.paths[0], f"db{self.serial}"
        for node in self.store.nodes:
            self.store.select(node)
            if (NODE / old).exists() and self.random.random() < 0.5:
                (NODE / old).rename(NODE / self.store.paths[0])
            else:
                self.lost.add(node)

    def add_node(self):
        if spare := sorted({"n1", "n2", "n3"} - set(self.store.nodes)):
            self.store.nodes.append(self.random.choice(spare))
            self.lost.add(self.store.nodes[-1])

    def remove_node(self):
        """`apply` deletes the state of a node that leaves, and keeps its files."""
        if len(self.store.nodes) > 1:
            self.store.nodes.remove(self.store.node)
            (NODE / "state/shop.json").unlink(missing_ok=True)

    def move(self):
        self.add_node()
        self.remove_node()


model = Model(sys.argv[1])
for step in model.random.choices(list(STEPS), STEPS.values(), k=int(sys.argv[2])):
    model.store.select(model.random.choice(model.store.nodes))
    print(step, "on", model.store.node, "of", model.store.nodes, file=sys.stderr)
    getattr(model, step)()
print(dict(model.seen))
assert len(model.seen) == 5, "this seed does not reach every outcome"
