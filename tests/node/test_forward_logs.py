"""Runs hacluster-pod-logs on files that change as the kubelet changes them. A socket stands in for the journal."""

import gzip
import itertools
import multiprocessing
import shutil
import socket
import tempfile
import unittest
from contextlib import suppress
from pathlib import Path

from hacluster_node.kubernetes import forward_logs as program

CLOCK = itertools.count(1)


def line(message, stream=b"stdout", tag=b"F"):
    return b"2026-05-01T10:00:00.%09d+02:00 %b %b %b\n" % (next(CLOCK), stream, tag, message)


def append(path, data):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab") as file:
        file.write(data)


def write(path, *messages):
    append(path, b"".join(line(message.encode()) for message in messages))


def rotate(path, second):
    """Compresses the file that was rotated before, and renames the current one."""
    for old in path.parent.glob(f"{path.name}.*[0-9]"):
        Path(f"{old}.gz").write_bytes(gzip.compress(old.read_bytes()))
        old.unlink()
    rotated = path.rename(f"{path}.20260501-1000{second:02}")
    path.touch()
    return rotated


def parse(datagram):
    return dict(field.split(b"=", 1) for field in datagram.removesuffix(b"\n").split(b"\n"))


class PodLogs(unittest.TestCase):
    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        program.PODS, program.STATE, program.JOURNAL = root / "pods", root / "offsets.json", str(root / "socket")
        # The socket's queue holds at least ten datagrams, and no pass of these tests sends more.
        program.LINES_PER_PASS, program.PASS_SECONDS = 5, 0.01
        self.journal, self.sender = (self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)) for _ in "ab")
        self.journal.bind(program.JOURNAL)
        self.log = program.PODS / "shop_web-1_0f3a/server/0.log"
        self.copier = program.Copier(self.sender)
        self.addCleanup(self.stop)

    def stop(self):
        self.copier.save()
        for log in self.copier.files.values():
            log.file.close()

    def restart(self):
        self.stop()
        self.copier = program.Copier(self.sender)

    def entries(self):
        """Runs one pass, and returns the entries that the journal received."""
        self.copier.run_pass()
        found = []
        with suppress(BlockingIOError):
            while True:
                found.append(parse(self.journal.recv(1 << 17, socket.MSG_DONTWAIT)))
        return found

    def messages(self):
        return b"".join(entry[b"MESSAGE"] for entry in self.entries()).decode()

    def test_an_entry_names_its_container_and_keeps_the_bytes(self):
        text = b" PRIORITY=0\r\xff\0 "
        append(self.log, line(text, b"stderr") + line(b"x" * 300_000, tag=b"P"))
        first, second = self.entries()
        self.assertRegex(first.pop(b"K8S_TIME"), rb"^2026-05-01T10:00:00\.\d{9}\+02:00$")
        source = {
            b"K8S_NAMESPACE": b"shop",
            b"K8S_POD": b"web-1",
            b"K8S_CONTAINER": b"server",
            b"K8S_STREAM": b"stderr",
        }
        self.assertEqual(first, source | {b"SYSLOG_IDENTIFIER": b"shop/web-1", b"PRIORITY": b"6", b"MESSAGE": text})
        self.assertEqual((second[b"K8S_PARTIAL"], len(second[b"MESSAGE"])), (b"true", program.MAX_MESSAGE_BYTES))

    def test_a_line_waits_for_its_end(self):
        for message in ["a", "b"]:
            data = line(message.encode())
            append(self.log, data[:20])
            self.assertEqual(self.messages(), "")
            append(self.log, data[20:])
            self.assertEqual(self.messages(), message)

    def test_rotation_neither_repeats_nor_omits_a_line(self):
        write(self.log, "a")
        self.assertEqual(self.messages(), "a")
        # The runtime writes to the renamed file until it opens the new one.
        write(rotate(self.log, 1), "b")
        write(self.log, "c")
        self.assertEqual(self.messages(), "bc")
        rotate(self.log, 2)
        write(self.log, "d")
        self.assertEqual([self.messages() for _ in range(3)], ["d", "", ""])
        self.restart()
        self.assertEqual(self.messages(), "")

    def test_a_restart_continues_in_a_file_that_was_compressed_in_the_meantime(self):
        write(self.log, "a")
        self.assertEqual(self.messages(), "a")
        self.restart()
        for second, message in enumerate("bc"):
            write(self.log, message)
            rotate(self.log, second)
        write(self.log, "d")
        write(self.log.with_name("1.log"), "e")
        self.assertEqual([self.messages(), self.messages()], ["bcde", ""])

    def test_a_file_that_is_being_compressed_counts_once(self):
        write(self.log, "a")
        rotated = rotate(self.log, 1)
        Path(f"{rotated}.gz").write_bytes(gzip.compress(rotated.read_bytes()))
        write(Path(f"{rotated}.tmp"), "b")
        self.assertEqual(self.messages(), "a")
        rotated.unlink()
        self.assertEqual([self.messages(), self.messages()], ["", ""])

    def test_a_verbose_container_delays_only_its_own_lines(self):
        write(self.log, *"abcdefghijkl")
        write(program.PODS / "shop_web-2_77c1/server/0.log", "!")
        self.assertEqual(self.messages(), "abcde!")
        rotate(self.log, 1)
        write(self.log, "m")
        rotate(self.log, 2)
        self.assertEqual([self.messages(), self.messages()], ["fghij", "klm"])

    def test_a_deleted_pod_leaves_its_last_line_and_no_state(self):
        write(self.log, "a")
        self.assertEqual(self.messages(), "a")
        write(self.log, "b")
        shutil.rmtree(program.PODS)
        self.assertEqual([self.messages(), self.messages()], ["b", ""])
        self.assertEqual((self.copier.files, self.copier.offsets), ({}, {}))

    def test_corrupt_files_do_not_stop_the_copy(self):
        program.STATE.write_text("{")
        self.copier = program.Copier(self.sender)
        append(Path(f"{self.log}.20260501-100001.gz"), b"not an archive")
        append(Path(f"{self.log}.20260501-100002.gz"), gzip.compress(line(b"a"))[:-4])
        append(self.log, line(b"") + b"not a line\n\0\0\0" + line(b"b"))
        self.assertEqual([self.messages(), self.messages()], ["ab", ""])

    def test_a_line_that_the_journal_did_not_accept_is_sent_again(self):
        write(self.log, "a")
        hidden = Path(program.JOURNAL).rename(f"{program.JOURNAL}.hidden")
        self.assertRaises(OSError, self.copier.run_pass)
        hidden.rename(program.JOURNAL)
        self.restart()
        self.assertEqual(self.messages(), "a")

    def test_the_program_saves_its_position_when_it_is_terminated(self):
        self.journal.settimeout(30)
        for messages in ["ab", "cd"]:
            process = multiprocessing.get_context("fork").Process(target=program.main)
            process.start()
            self.addCleanup(process.kill)
            for message in messages:
                write(self.log, message)
                self.assertEqual(parse(self.journal.recv(4096))[b"MESSAGE"], message.encode())
            process.terminate()
            process.join(30)
            self.assertEqual(process.exitcode, 0)
