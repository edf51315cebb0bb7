"""The few Kafka requests that no tool sends in bulk, or with so little overhead."""

import itertools
import socket
import struct
from collections.abc import Iterable

PRODUCE, OFFSET_COMMIT, INIT_PRODUCER_ID = 0, 8, 22
# Fewer than a broker reads ahead, so that neither side blocks in a write.
IN_FLIGHT = 500


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def array(items: list[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def frame(api: int, version: int, body: bytes) -> bytes:
    request = struct.pack(">hhi", api, version, 0) + string("bench") + body
    return struct.pack(">i", len(request)) + request


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def batch(value: bytes, timestamp_ms: int) -> bytes:
    """A batch of one record without a key. The value has fewer than 58 bytes."""
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
    checked = struct.pack(">hiqqqhii", 0, 0, timestamp_ms, timestamp_ms, -1, -1, -1, 1) + bytes([2 * len(record)]) + record
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def produce(topic: str, partition: int, records: bytes) -> bytes:
    data = string(topic) + array([struct.pack(">ii", partition, len(records)) + records])
    return frame(PRODUCE, 3, struct.pack(">hhi", -1, -1, 30_000) + array([data]))


def commit(group: str, topics: Iterable[str]) -> bytes:
    """Commits offset 1 in the first partition of each topic."""
    offsets = [string(topic) + array([struct.pack(">iq", 0, 1) + string("")]) for topic in topics]
    return frame(OFFSET_COMMIT, 2, string(group) + struct.pack(">i", -1) + string("") + struct.pack(">q", -1) + array(offsets))


def init_producer(transactional_id: str) -> bytes:
    return frame(INIT_PRODUCER_ID, 0, string(transactional_id) + struct.pack(">i", 60_000))


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.responses = self.socket.makefile("rb")

    def send(self, frames: Iterable[bytes]) -> None:
        """Returns when all are answered. The caller checks their effect."""
        for chunk in itertools.batched(frames, IN_FLIGHT, strict=False):
            self.socket.sendall(b"".join(chunk))
            for _ in chunk:
                self.responses.read(*struct.unpack(">i", self.responses.read(4)))
