"""Prints the body of a gRPC request that exports one span. Usage: grpc_span.py TRACE_ID NAME"""

import struct
import sys
import time


def field(number: int, *parts: bytes) -> bytes:
    """Encodes a length-delimited protobuf field of less than 128 bytes."""
    value = b"".join(parts)
    assert len(value) < 128
    return bytes([number << 3 | 2, len(value)]) + value


def timestamp(number: int) -> bytes:
    return struct.pack("<BQ", number << 3 | 1, time.time_ns())


resource = field(1, field(1, field(1, b"service.name"), field(2, field(1, b"shop"))))
ids = field(1, bytes.fromhex(sys.argv[1])) + field(2, b"span0001")
span = field(2, ids, field(5, sys.argv[2].encode()), timestamp(7), timestamp(8))
request = field(1, resource, field(2, span))
sys.stdout.buffer.write(struct.pack(">BI", 0, len(request)) + request)
