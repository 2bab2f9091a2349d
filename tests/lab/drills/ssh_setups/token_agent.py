"""A stand-in for an SSH agent with a hardware key: token_agent.py KEY_FILE SOCKET

It writes the key's handle as ssh-keygen does, and signs as a FIDO token does.
"""

import base64
import hashlib
import socketserver
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

KIND, APPLICATION = b"sk-ssh-ed25519@openssh.com", b"ssh:"
HANDLE, SECRET = Path(sys.argv[1]), f"{sys.argv[1]}.token"
# The user is present, and the counter is 1.
STATE = b"\1" + struct.pack(">I", 1)


def strings(*parts):
    return b"".join(struct.pack(">I", len(part)) + part for part in parts)


def openssl(*arguments):
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True).stdout


def sign(data):
    with tempfile.NamedTemporaryFile() as message:
        message.write(hashlib.sha256(APPLICATION).digest() + STATE + hashlib.sha256(data).digest())
        message.flush()
        return strings(KIND, openssl("pkeyutl", "-sign", "-rawin", "-inkey", SECRET, "-in", message.name)) + STATE


class Agent(socketserver.StreamRequestHandler):
    def handle(self):
        while header := self.rfile.read(4):
            request, answer = self.rfile.read(int.from_bytes(header)), b"\5"
            if request[0] == 11:
                answer = b"\14" + struct.pack(">I", 1) + strings(PUBLIC, b"token")
            elif request[0] == 13:
                answer = b"\16" + strings(sign(request[9 + len(PUBLIC) : -4]))
            self.wfile.write(strings(answer))


openssl("genpkey", "-algorithm", "ed25519", "-out", SECRET)
PUBLIC = strings(KIND, openssl("pkey", "-in", SECRET, "-pubout", "-outform", "DER")[-32:], APPLICATION)
private = bytes(8) + PUBLIC + b"\1" + strings(b"handle", b"", b"token")
private += bytes(range(1, 1 + -len(private) % 8))
file = b"openssh-key-v1\0" + strings(b"none", b"none", b"") + struct.pack(">I", 1) + strings(PUBLIC, private)
HANDLE.touch(0o600)
HANDLE.write_text(
    "-----BEGIN {0}-----\n{1}-----END {0}-----\n".format("OPENSSH PRIVATE KEY", base64.encodebytes(file).decode())
)
Path(f"{HANDLE}.pub").write_text(f"{KIND.decode()} {base64.b64encode(PUBLIC).decode()}\n")
socketserver.ThreadingUnixStreamServer(sys.argv[2], Agent).serve_forever()
