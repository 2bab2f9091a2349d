"""Reads the expiry of OpenPGP keys (RFC 4880), because nodes need not have GnuPG. Signatures are not verified."""

import base64
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass

SIGNATURE, PRIMARY_KEY, SUBKEY = 2, 6, 14
CREATED, KEY_LIFETIME, KEY_FLAGS = 2, 9, 27
CAN_SIGN = 2


@dataclass
class Key:
    created: int
    signed: int = 0
    expiry: float = math.inf
    can_sign: bool = True


def split_body(data: bytes) -> tuple[bytes, bytes]:
    """Splits off a body that starts with a length in the new format."""
    if not data:
        raise ValueError("the key is truncated")
    if data[0] < 192:
        start, length = 1, data[0]
    elif data[0] < 255:
        start, length = 2, int.from_bytes(data[:2]) - (192 << 8) + 192
    else:
        start, length = 5, int.from_bytes(data[1:5])
    return data[start : start + length], data[start + length :]


def packets(data: bytes) -> Iterator[tuple[int, bytes]]:
    while data:
        header = data[0]
        if not header & 0x80:
            raise ValueError("not an OpenPGP keyring")
        if header & 0x40:
            body, data = split_body(data[1:])
            yield header & 0x3F, body
        else:
            start = 1 + (1 << (header & 3))
            end = start + int.from_bytes(data[1:start])
            yield header >> 2 & 15, data[start:end]
            data = data[end:]


def hashed_subpackets(signature: bytes) -> Iterator[tuple[int, bytes]]:
    data = signature[6 : 6 + int.from_bytes(signature[4:6])]
    while data:
        body, data = split_body(data)
        yield int.from_bytes(body[:1]) & 0x7F, body[1:]


def keyring_expiry(data: bytes) -> float | None:
    """Returns the time after which no key can sign, or None if a signing key never expires."""
    blocks = re.findall(rb"BEGIN PGP PUBLIC KEY BLOCK.*?\n\s*\n(.*?)\n[=-]", data, re.DOTALL)
    certificates: list[list[Key]] = []
    for tag, body in packets(b"".join(map(base64.b64decode, blocks)) or data):
        if tag == PRIMARY_KEY:
            certificates.append([])
        if certificates and tag in (PRIMARY_KEY, SUBKEY):
            certificates[-1].append(Key(int.from_bytes(body[1:5])))
        elif certificates and tag == SIGNATURE and body[:1] == b"\4":
            key, fields = certificates[-1][-1], dict(hashed_subpackets(body))
            # Only a self-signature has key flags, and the newest one applies.
            if fields.get(KEY_FLAGS) and (signed := int.from_bytes(fields.get(CREATED, b""))) >= key.signed:
                key.signed, key.can_sign = signed, bool(fields[KEY_FLAGS][0] & CAN_SIGN)
                key.expiry = key.created + (int.from_bytes(fields.get(KEY_LIFETIME, b"")) or math.inf)
    expiries = [min(key.expiry, keys[0].expiry) for keys in certificates for key in keys if key.can_sign]
    return None if math.inf in expiries else max(expiries, default=None)
