"""Tests of the helpers that all programs share."""

import fcntl
import grp
import json
import os
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest import mock

from hacluster_node import common, network


class Processes(unittest.TestCase):
    def test_a_failed_command_returns_its_output_even_if_that_is_not_text(self):
        command = ["sh", "-c", r"readlink /proc/self/fd/0; printf '\377' >&2; exit 3"]
        result = common.execute(*command)
        self.assertEqual((result.returncode, result.stdout, result.stderr), (3, "/dev/null\n", "\ufffd"))
        self.assertEqual(common.capture(*command).stdout, "/dev/null\n\ufffd")

    def test_a_given_environment_replaces_the_inherited_one(self):
        self.assertEqual(common.execute("/usr/bin/env", env={"A": "b"}).stdout, "A=b\n")

    def test_a_timeout_ends_the_command(self):
        self.assertRaises(subprocess.TimeoutExpired, common.execute, "sleep", "60", timeout=0.1)

    def test_only_the_listed_errors_become_a_message(self):
        with self.assertRaises(SystemExit) as ended, common.exit_on(common.Failure):
            raise common.Failure("no backup")
        self.assertEqual(ended.exception.code, "no backup")
        with self.assertRaises(OSError), common.exit_on(common.Failure):
            raise OSError


class Waits(unittest.TestCase):
    def test_the_first_attempt_is_immediate_and_the_last_follows_the_deadline(self):
        for seconds, expected in [(5, [0, 2, 4, 6]), (-1, [0])]:
            slept = []
            with mock.patch("time.monotonic", lambda slept=slept: sum(slept)):
                self.assertEqual([sum(slept) for _ in common.attempts(seconds, 2, slept.append)], expected)
            self.assertEqual(sum(slept), expected[-1])

    def test_the_sleep_function_can_cancel_a_wait(self):
        self.assertRaises(common.Failure, list, common.attempts(60, 1, mock.Mock(side_effect=common.Failure)))


class Files(unittest.TestCase):
    def setUp(self):
        self.path = Path(self.enterContext(tempfile.TemporaryDirectory()), "new/state")

    def test_a_file_is_private_unless_a_mode_is_given(self):
        common.write_durably(self.path, '{"name": "é"}')
        self.assertEqual((common.read_object(self.path), self.path.stat().st_mode & 0o777), ({"name": "é"}, 0o600))
        common.write_durably(self.path, "", 0o640, grp.getgrgid(os.getgid()).gr_name)
        self.assertEqual(self.path.stat().st_mode & 0o777, 0o640)

    def test_the_text_is_synced_before_the_rename_and_the_directory_after_it(self):
        synced = []

        def record(file):
            path = Path(f"/proc/self/fd/{file if isinstance(file, int) else file.fileno()}")
            synced.append(("directory" if path.is_dir() else path.read_text(), self.path.exists()))

        with mock.patch("os.fsync", record):
            common.write_durably(self.path, "text")
        self.assertEqual(synced, [("text", False), ("directory", True)])

    def test_a_failed_write_leaves_only_the_previous_file(self):
        common.write_durably(self.path, "old")
        with mock.patch("os.fsync", side_effect=OSError):
            self.assertRaises(OSError, common.write_durably, self.path, "new")
        self.assertEqual([path.read_text() for path in self.path.parent.iterdir()], ["old"])

    def test_a_lock_is_exclusive_until_its_block_ends(self):
        with common.file_lock(self.path):
            other = self.enterContext(self.path.open())
            self.assertRaises(BlockingIOError, fcntl.flock, other, fcntl.LOCK_SH | fcntl.LOCK_NB)
        fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)


class Echo(BaseHTTPRequestHandler):
    """Returns the request's body and token, with the status that the path names."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        self.send_response_only(int(self.path[1:]))
        self.send_header("Location", "/200")
        self.end_headers()
        self.wfile.write(json.dumps([self.command, body, self.headers["Token"]]).encode())

    do_PUT = do_GET


def get_status(url, tls=None, timeout=30):
    with network.http_request("GET", url, timeout, tls) as response:
        response.read()
        return response.status


class Requests(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def serve(self, tls=None):
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), Echo))
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        return f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"

    def issue(self, name, ca=None, address="127.0.0.1"):
        files = f"{self.directory}/{name}.crt", f"{self.directory}/{name}.key"
        command = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}"]
        command += ["-addext", f"subjectAltName=IP:{address}", "-out", files[0], "-keyout", files[1]]
        common.execute(*command, *(["-CA", ca[0], "-CAkey", ca[1]] if ca else []), check=True)
        return files

    def test_an_empty_object_is_sent_and_an_error_status_is_returned(self):
        with network.http_request("PUT", f"{self.serve()}/503", 30, None, {}, {"Token": "t"}) as response:
            self.assertEqual((response.status, json.load(response)), (503, ["PUT", "{}", "t"]))

    def test_proxies_and_redirects_are_ignored(self):
        url = self.serve()
        with mock.patch.dict(os.environ, http_proxy="http://127.0.0.1:1", no_proxy="", NO_PROXY=""):
            self.assertEqual(get_status(f"{url}/302"), 302)
            self.assertEqual([network.curl(f"{url}/{status}").returncode for status in (200, 503)], [0, 22])

    def test_a_hanging_server_differs_from_a_stopped_one(self):
        with socket.create_server(("127.0.0.1", 8000)):
            self.assertTrue(network.accepts_connections("127.0.0.1", 8000))
            self.assertRaises(TimeoutError, get_status, "http://127.0.0.1:8000/", timeout=0.1)
        self.assertFalse(network.accepts_connections("127.0.0.1", 8000))
        self.assertRaises(ConnectionRefusedError, get_status, "http://127.0.0.1:8000/")

    def test_a_command_reaches_a_hanging_haproxy_and_times_out(self):
        path = f"{self.directory}/admin.sock"
        with socket.create_server(path, family=socket.AF_UNIX) as server:
            self.assertRaises(TimeoutError, network.send_haproxy_command, path, "show stat", 0.1)
            self.assertEqual(self.enterContext(server.accept()[0]).recv(100), b"show stat\n")

    def test_both_sides_verify_the_other(self):
        ca, foreign = self.issue("ca"), self.issue("foreign")
        own, misnamed = self.issue("own", ca), self.issue("misnamed", ca, "127.0.0.2")

        def connect(server, client):
            return get_status(self.serve(network.mutual_tls(ca[0], *server, is_server=True)) + "/200", client)

        self.assertEqual(connect(own, network.mutual_tls(ca[0], *own)), 200)
        for server in (foreign, misnamed):
            self.assertRaises(ssl.SSLCertVerificationError, connect, server, network.mutual_tls(ca[0], *own))
        for client in (network.mutual_tls(ca[0], *foreign), ssl.create_default_context(cafile=ca[0])):
            self.assertRaises(OSError, connect, own, client)

    def test_an_intermediate_ca_is_refused_if_a_root_is_needed(self):
        ca = self.issue("intermediate", self.issue("root"))
        own = self.issue("own", ca)
        url = self.serve(network.mutual_tls(ca[0], *own, is_server=True))
        self.assertRaises(
            ssl.SSLCertVerificationError, get_status, url, network.mutual_tls(ca[0], *own, needs_root=True)
        )
