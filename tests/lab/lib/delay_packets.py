"""Holds each packet of netfilter queue 0 for half a round trip. Usage: delay_packets.py ROUND_TRIP_MS

The packets stay in the kernel, and only their ids reach this process. The constants are those of
linux/netfilter/nfnetlink_queue.h.
"""

import os
import select
import socket
import struct
import sys
import time
from collections import deque

NETLINK_NETFILTER = 12
SO_RCVBUFFORCE = 33
NLM_F_REQUEST = 1
MSG_PACKET, MSG_CONFIG, MSG_VERDICT_BATCH = 0x300, 0x302, 0x303
CFG_CMD, CFG_PARAMS, CFG_QUEUE_MAXLEN, CFG_MASK, CFG_FLAGS = 1, 2, 3, 4, 5
CMD_BIND, COPY_META, FLAG_GSO = 1, 1, 4
VERDICT_HDR, NF_ACCEPT = 2, 1


def message(kind: int, attributes: dict[int, bytes]) -> bytes:
    """Encodes a netlink request for queue 0."""
    body = bytes(4)
    for key, value in attributes.items():
        body += struct.pack("=HH", 4 + len(value), key) + value + bytes(-len(value) % 4)
    return struct.pack("=IHHII", 16 + len(body), kind, NLM_F_REQUEST, 0, 0) + body


def open_queue() -> socket.socket:
    queue = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
    queue.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
    settings = {
        CFG_CMD: struct.pack("!BxH", CMD_BIND, 0),
        CFG_PARAMS: struct.pack("!IB", 0, COPY_META),
        CFG_QUEUE_MAXLEN: struct.pack("!I", 16384),
        CFG_MASK: struct.pack("!I", FLAG_GSO),
        CFG_FLAGS: struct.pack("!I", FLAG_GSO),
    }
    queue.send(message(MSG_CONFIG, settings))
    return queue


def receive_packet_id(queue: socket.socket) -> bytes | None:
    """Returns None for an error message, which the kernel sends if a held packet's link has gone down."""
    data = queue.recv(4096)
    return data[24:28] if struct.unpack_from("=H", data, 4)[0] == MSG_PACKET else None


def main() -> None:
    delay = int(sys.argv[1]) / 2000
    # On a busy machine, the wait for a CPU would add to the latency.
    os.nice(-15)
    queue = open_queue()
    held: deque[tuple[float, bytes]] = deque()
    while True:
        timeout = max(0.0, held[0][0] - time.monotonic()) if held else None
        if select.select([queue], [], [], timeout)[0] and (packet := receive_packet_id(queue)):
            held.append((time.monotonic() + delay, packet))
        last_due = None
        while held and held[0][0] <= time.monotonic():
            last_due = held.popleft()[1]
        if last_due:
            queue.send(message(MSG_VERDICT_BATCH, {VERDICT_HDR: struct.pack("!I", NF_ACCEPT) + last_due}))


if __name__ == "__main__":
    main()
