"""Tests that a plan finds lost backups, and starts restic only if a backup's files are missing."""

import functools
import json
import threading
from http.server import HTTPServer, SimpleHTTPRequestHandler
from unittest import mock

import pytest

from hacluster_node import common
from hacluster_node.data_backup import main
from hacluster_node.data_backup.repository import MissingRepository, Repository


@pytest.fixture(params=["rest", "s3"])
def store(request, tmp_path, monkeypatch):
    server = HTTPServer(("127.0.0.1", 0), functools.partial(SimpleHTTPRequestHandler, directory=tmp_path))
    threading.Thread(target=server.serve_forever, args=[0.01]).start()
    (tmp_path / "shop/snapshots").mkdir(parents=True)
    for name in ("config", "snapshots/abc"):
        (tmp_path / "shop" / name).touch()
    repository = {"url": f"{request.param}:http://127.0.0.1:{server.server_port}/shop/", "password": 'p"\\é'}
    repository |= {"options": ["-o", "s3.region=eu"], "credentials": "aws_key = a\naws_secret = b\n"}
    settings = {"name": "shop", "node": "n1", "paths": [], "is_replicated": False, "repository": repository}
    (tmp_path / "settings.json").write_text(json.dumps(settings))
    (tmp_path / "shop.json").write_text(json.dumps({"last_run": 1, "last_backup": 1, "snapshot": "abc"}))
    monkeypatch.setattr(main, "STATE", tmp_path)
    monkeypatch.setattr(main, "unit_property", lambda *_: "inactive")
    monkeypatch.setattr(Repository, "run_once", mock.Mock(side_effect=MissingRepository))
    yield main.Store(tmp_path / "settings.json")
    server.shutdown()
    server.server_close()


def test_an_intact_repository_needs_no_restic(store):
    assert not store.has_lost_backups()
    Repository.run_once.assert_not_called()


@pytest.mark.parametrize("name", ["config", "snapshots/abc"])
def test_restic_confirms_a_loss(store, tmp_path, name):
    (tmp_path / "shop" / name).unlink()
    assert store.has_lost_backups()


def test_an_unreachable_repository_is_not_lost(store):
    store.repository.settings["url"] = "rest:http://127.0.0.1:1/"
    assert not store.has_lost_backups()
    Repository.run_once.assert_not_called()


@pytest.mark.parametrize("command", ["back_up", "test"])
@pytest.mark.parametrize(("variable", "queries"), [("TRIGGER_UNIT", 3), ("OTHER", 0)])
def test_only_a_scheduled_run_waits_for_the_repository(store, monkeypatch, command, variable, queries):
    monkeypatch.setenv(variable, "backup.timer")
    monkeypatch.setattr(store, "lock", mock.Mock(side_effect=InterruptedError))
    monkeypatch.setattr(common, "attempts", lambda *_: range(9))
    Repository.run_once.side_effect = [common.Failure(), common.Failure(), MissingRepository()]
    with pytest.raises(InterruptedError):
        getattr(store, command)()
    assert Repository.run_once.call_count == queries
