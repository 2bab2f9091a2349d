"""Single cases of lost data and of restores. HACLUSTER_RELEASED_DATA has the modules of release 0.3.0."""

import json
import os
import unittest
from pathlib import Path

from store import NODE, PROGRAM, REPOSITORY, ROOT, Store, delete, run


class Case(unittest.TestCase):
    program = PROGRAM

    def setUp(self):
        self.store = Store(["n1"], ["db", "media"])
        self.store.replace_disk("media")
        self.store.program = self.program
        self.back_up("n1")
        self.store.program = PROGRAM

    def back_up(self, node):
        self.store.select(node)
        for path in self.store.paths:
            self.store.write(path, "file", node)
        self.store.require("back-up")


class Released(Case):
    program = (f"{os.environ.get('HACLUSTER_RELEASED_DATA')}/hacluster_data.py",)

    def test_its_state_and_its_backups_are_used(self):
        self.store.require("guard")
        self.store.require("test")
        self.store.nodes = ["n2"]
        self.store.select("n2")
        self.assertFalse(self.store.call("guard"))
        self.assertTrue(self.store.restore(), self.store.output)
        self.assertEqual([self.store.files(path) for path in self.store.paths], [{"file": "n1"}] * 2)


class Current(Case):
    def test_a_replaced_disk_is_refused(self):
        self.store.replace_disk("media")
        self.assertFalse(self.store.call("guard"))

    def test_data_that_was_copied_to_a_new_disk_is_accepted(self):
        self.store.replace_disk("media")
        self.store.write("media", "file", "n1")
        self.store.require("guard")

    def test_a_new_file_does_not_end_a_refusal(self):
        run("rm", NODE / "db/file", NODE / "media/file")
        self.assertFalse(self.store.call("guard"))
        self.store.write("db", "file", "new")
        self.assertFalse(self.store.call("guard"))
        self.assertIn("has lost that data", json.loads(self.store.require("report"))["refusal"])

    def test_no_new_repository_hides_the_offsite_copy(self):
        self.store.settings["has_offsite_copy"] = True
        self.store.reinstall()
        delete(REPOSITORY)
        self.assertFalse(self.store.call("back-up") or self.store.call("guard") or REPOSITORY.exists())

    def test_a_lost_repository_differs_from_an_unreachable_one(self):
        delete(REPOSITORY)
        self.assertTrue(json.loads(self.store.require("report"))["has_lost_backups"])
        self.store.settings["repository"] = {
            "url": "rest:http://127.0.0.1:1/",
            "options": [],
            "cipher": "x",
            "password": "p",
        }
        self.assertFalse(json.loads(self.store.require("report"))["has_lost_backups"])

    def test_a_path_is_skipped_only_on_request(self):
        self.store.paths = ["db", "files"]
        self.assertFalse(self.store.restore())
        self.assertIn(f" --map {NODE}/media={NODE}/files`", self.store.output)
        self.assertFalse(self.store.restore(f"{NODE}/media={NODE}/db"))
        self.assertIn("files is not in the backup", self.store.require("fetch", "latest", f"{NODE}/media="))

    def test_the_last_node_keeps_its_own_history(self):
        self.store.nodes = ["n1", "n2"]
        self.back_up("n2")
        self.store.nodes = ["n3"]
        self.store.select("n3")
        self.assertEqual([backup["node"] for backup in self.store.latest()], ["n1", "n2"])
        self.store.nodes = ["n1"]
        self.store.select("n1")
        self.store.reinstall()
        self.assertTrue(self.store.restore())
        self.assertEqual(self.store.files("db"), {"file": "n1"})

    def test_a_restore_that_lacks_a_file_stays_unfinished(self):
        self.store.require("fetch", "latest")
        next((NODE / "db.restore").rglob("file")).unlink()
        self.store.require("stop")
        self.assertFalse(self.store.call("replace") or self.store.call("guard"))

    def test_files_return_to_the_account_of_the_service(self):
        accounts = Path("/etc/passwd")
        others = accounts.read_text()
        accounts.write_text(f"{others}shop:x:871:0::/:\n")
        (ROOT / "account").write_text("shop")
        os.chown(NODE / "db/file", 871, 0)
        self.store.require("back-up")
        accounts.write_text(others)
        self.assertFalse(self.store.restore())
        accounts.write_text(f"{others}shop:x:872:0::/:\n")
        for is_container, owner in ((False, 872), (True, 871)):
            self.store.reinstall()
            self.store.settings["is_shared"] = is_container
            self.assertTrue(self.store.restore(), self.store.output)
            self.assertEqual((NODE / "db/file").stat().st_uid, owner)


unittest.main()
