"""SCRAM verifiers, which keep a password out of statements and logs."""

import base64
import hashlib
import hmac
import os
import re


def scram_verifier(password: str, salt: bytes = b"", iterations: int = 4096) -> str:
    salt = salt or os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    client, server = (hmac.digest(salted, name, "sha256") for name in (b"Client Key", b"Server Key"))
    parts = [base64.b64encode(part).decode() for part in (salt, hashlib.sha256(client).digest(), server)]
    return "SCRAM-SHA-256${}:{}${}:{}".format(iterations, *parts)


def is_verifier_of(verifier: str, password: str) -> bool:
    found = re.match(r"SCRAM-SHA-256\$(\d+):(.*?)\$", verifier)
    return found is not None and verifier == scram_verifier(password, base64.b64decode(found[2]), int(found[1]))
