"""Tests of the way in which a node copies staged files into writable mounts."""

import json
import shutil
import tempfile
import unittest
from pathlib import Path

from hacluster_node.common import Failure
from hacluster_node.compose.main import ShippedFiles

NAME = "conf/sites/app.ini"


class WritableMounts(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.target, self.staged = self.root / NAME, self.root / ".hacluster/staged" / NAME
        self.staged.parent.mkdir(parents=True)
        manifest = {"is_staged": {NAME: True}, "writable": ["conf", "data"], "directories": ["conf", "data"]}
        (self.root / ".hacluster/manifest.json").write_text(json.dumps(manifest))
        self.files = ShippedFiles(self.root)
        self.ship("first")

    def ship(self, text: str) -> None:
        (self.root / "new").write_text(text)
        (self.root / "new").replace(self.staged)
        self.files.install()

    def test_a_new_version_replaces_an_unchanged_file(self) -> None:
        self.ship("second")
        self.assertEqual(self.target.read_text(), "second")
        self.assertEqual((self.root / "data").stat().st_mode & 0o777, 0o755)
        self.staged.chmod(0o755)
        self.files.install()
        self.assertEqual(self.target.stat().st_mode & 0o777, 0o755)

    def test_a_change_of_the_container_is_kept(self) -> None:
        self.target.write_text("own")
        self.assertFalse(self.files.would_lose_changes(NAME, self.staged, self.files.installed()))
        self.ship("second")
        self.assertEqual(self.target.read_text(), "own")
        self.assertTrue(self.files.would_lose_changes(NAME, self.staged, self.files.installed()))
        self.target.unlink()
        self.files.install()
        self.assertEqual(self.target.read_text(), "second")

    def test_data_without_a_record_is_kept(self) -> None:
        self.files.record.unlink()
        self.ship("second")
        self.assertEqual(self.target.read_text(), "first")

    def test_a_deleted_file_returns_only_with_its_mount(self) -> None:
        self.target.unlink()
        self.files.install()
        self.assertFalse(self.target.exists())
        shutil.rmtree(self.root / "conf")
        self.files.install()
        self.assertEqual(self.target.read_text(), "first")

    def test_a_symlink_inside_a_mount_is_not_followed(self) -> None:
        shutil.rmtree(self.target.parent)
        self.target.parent.symlink_to(self.root / "data")
        self.assertRaises(Failure, self.ship, "second")
        self.assertEqual(list((self.root / "data").iterdir()), [])

    def test_only_a_changed_file_recreates_its_containers(self) -> None:
        def version(mount: str) -> str:
            return self.files.mounted_version({}, {"volumes": [{"type": "bind", "source": str(self.root / mount)}]})

        before = version("conf")
        self.target.write_text("own")
        self.files.install()
        self.assertEqual((version("conf"), version("data")), (before, ""))
        self.ship("second")
        self.assertNotEqual(version("conf"), before)
