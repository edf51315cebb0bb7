"""Reads the batches of a partition with raw Fetch requests. Consumers hide markers, empty batches and codecs."""

import socket
import struct
from typing import NamedTuple

from harness.checks import equal
from harness.processes import LIMIT_SECONDS

HEADER = struct.Struct(">qiibIhiqqqhii")
# The base offset and the length itself do not count as the length of a batch.
LENGTH_END = 12


class Batch(NamedTuple):
    base_offset: int
    length: int
    leader_epoch: int
    magic: int
    checksum: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    records: int

    @property
    def end(self):
        return self.base_offset + self.last_offset_delta + 1

    @property
    def codec(self):
        return self.attributes & 7

    @property
    def is_control(self):
        return bool(self.attributes & 32)

    @property
    def has_delete_horizon(self):
        return bool(self.attributes & 64)


def fetch(stream, topic, partition, offset):
    """Returns the record bytes of one Fetch of version 10, the first that allows zstd."""
    name = struct.pack(">h", len(topic)) + topic.encode()
    request = struct.pack(">hhih", 1, 10, 0, -1)  # API, version, correlation id, no client id
    request += struct.pack(">iiiibii", -1, 0, 0, 1 << 24, 0, 0, -1)  # a consumer, no wait, read_uncommitted, no session
    request += struct.pack(">i", 1) + name + struct.pack(">iiiqqii", 1, partition, -1, offset, -1, 1 << 24, 0)
    stream.write(struct.pack(">i", len(request)) + request)
    stream.flush()
    response = stream.read(int.from_bytes(stream.read(4)))
    # Up to the partition's error code; then three offsets, and the number of aborted transactions.
    head = struct.Struct(f">{26 + len(name)}xh24xi")
    error, aborted = head.unpack_from(response)
    equal(error, 0, f"error of a Fetch of {topic}-{partition} at {offset}")
    return response[head.size + 16 * max(aborted, 0) + 4:]


def read(port, topic, partition, start):
    batches = []
    with socket.create_connection(("127.0.0.1", port), LIMIT_SECONDS) as connection, connection.makefile("rwb") as stream:
        while data := fetch(stream, topic, partition, batches[-1].end if batches else start):
            position = 0
            while position + HEADER.size <= len(data):
                batches.append(Batch(*HEADER.unpack_from(data, position)))
                position += LENGTH_END + batches[-1].length
    return batches
