"""Imitates subtasks of Flink's default exactly-once sink with raw requests, many times faster than Flink can."""

import socket
import struct
import time

from .checks import equal
from .processes import LIMIT_SECONDS

INIT_PRODUCER_ID, PRODUCE, END_TXN = (22, 4), (0, 12), (26, 5)
NO_TAGS = b"\0"
TRANSACTIONAL = 1 << 4
TIMEOUT_MS = 3_600_000


def crc32c_entry(value: int) -> int:
    for _ in range(8):
        value = (value >> 1) ^ (0x82F63B78 if value & 1 else 0)
    return value


CRC32C_TABLE = [crc32c_entry(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC32C_TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF


def compact(data: bytes) -> bytes:
    """A string or bytes field of less than 127 bytes."""
    return bytes([len(data) + 1]) + data


def batch(producer_id: int, epoch: int) -> bytes:
    """A transactional batch with one record, which has no key and the value `x`."""
    now_ms = int(time.time() * 1000)
    record = b"\x0e\0\0\0\x01\x02x\0"
    checked = struct.pack(">hiqqqhii", TRANSACTIONAL, 0, now_ms, now_ms, producer_id, epoch, 0, 1) + record
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


class Subtask:
    """One connection, which takes a new transactional id for each checkpoint."""

    def __init__(self, port: int, prefix: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), LIMIT_SECONDS)
        self.responses = self.socket.makefile("rb")
        self.prefix = prefix
        self.transactional_id = b""

    def send(self, api: tuple[int, int], body: bytes) -> None:
        request = struct.pack(">hhih", *api, 0, -1) + NO_TAGS + compact(self.transactional_id) + body + NO_TAGS
        self.socket.sendall(struct.pack(">i", len(request)) + request)

    def receive(self) -> bytes:
        """The body of the next response."""
        (size,) = struct.unpack(">i", self.responses.read(4))
        return self.responses.read(size)[5:]

    def begin(self, checkpoint: int) -> None:
        self.transactional_id = f"{self.prefix}-{checkpoint}".encode()
        self.send(INIT_PRODUCER_ID, struct.pack(">iqh", TIMEOUT_MS, -1, -1))

    def write_and_commit(self, topic: bytes, partitions: int) -> None:
        error, producer_id, epoch = struct.unpack_from(">hqh", self.receive(), 4)
        equal(error, 0, f"the error code of InitProducerId for {self.transactional_id!r}")
        records = compact(batch(producer_id, epoch))
        data = b"".join(struct.pack(">i", partition) + records + NO_TAGS for partition in range(partitions))
        self.send(PRODUCE, struct.pack(">hiB", -1, 60_000, 2) + compact(topic) + bytes([partitions + 1]) + data + NO_TAGS)
        self.send(END_TXN, struct.pack(">qh?", producer_id, epoch, True))

    def finish(self, topic: bytes, partitions: int) -> None:
        rows = self.receive()[len(topic) + 3 :]
        # The size of a partition's row without an error.
        errors = [struct.unpack_from(">h", rows, 33 * partition + 4)[0] for partition in range(partitions)]
        equal(errors, [0] * partitions, f"the error codes of Produce for {self.transactional_id!r}")
        equal(struct.unpack_from(">h", self.receive(), 4)[0], 0, f"the error code of EndTxn for {self.transactional_id!r}")


def run_checkpoints(port: int, prefixes: list[str], checkpoints: int, topic: str, partitions: int) -> None:
    """For each prefix and checkpoint, commits one record to each partition under a new transactional id."""
    subtasks = [Subtask(port, prefix) for prefix in prefixes]
    for checkpoint in range(1, checkpoints + 1):
        for subtask in subtasks:
            subtask.begin(checkpoint)
        for subtask in subtasks:
            subtask.write_and_commit(topic.encode(), partitions)
        for subtask in subtasks:
            subtask.finish(topic.encode(), partitions)
