"""Runs the edge's query against a stopped and a slow proxy."""

import socket
import tempfile
import unittest
from pathlib import Path

from hacluster_node.edge import main as edge


class Query(unittest.TestCase):
    def setUp(self):
        edge.CONFIG = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (edge.CONFIG / "routes.json").write_text('{"http": {"middlewares": {}}}')
        (edge.CONFIG / "provided.crt").touch()
        edge.read_settings = lambda: {"proxy": "traefik", "certificate": "provided"}

    def test_a_stopped_proxy_differs(self):
        self.assertIn("the proxy does not respond", edge.differences(raise_timeout=True)[0])

    def test_the_state_of_a_slow_proxy_is_unknown(self):
        with socket.create_server(("127.0.0.1", 8406)), self.assertRaises(TimeoutError):
            edge.print_differences()
