"""A proxy for Kafka clients that cuts the connection of one Produce request."""

import contextlib
import enum
import socket
import struct
import threading

PRODUCE = 0
METADATA = 3
FIND_COORDINATOR = 10
ADD_PARTITIONS_TO_TXN = 24
HOST = "127.0.0.1"


class Cut(enum.Enum):
    """What happens to the Produce request whose connection is cut."""

    RESPONSE_LOST = enum.auto()
    # The broker receives it after the next AddPartitionsToTxn.
    REQUEST_LATE = enum.auto()


def read_frame(source: socket.socket) -> bytes:
    """The next frame with its length."""
    prefix = source.recv(4, socket.MSG_WAITALL)
    if len(prefix) < 4:
        raise ConnectionError("closed")
    return prefix + source.recv(int.from_bytes(prefix, "big"), socket.MSG_WAITALL)


class CuttingProxy:
    """Passes requests to a broker on 127.0.0.1, one at a time, and names itself in place of that broker."""

    def __init__(self, broker_port: int, cut: Cut) -> None:
        self.broker_port = broker_port
        self.cut: Cut | None = cut
        self.has_cut = threading.Event()
        self.late: tuple[socket.socket, bytes] | None = None
        self.listener = socket.create_server((HOST, 0))
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        broker = socket.create_connection((HOST, self.broker_port))
        with client, contextlib.suppress(ConnectionError):
            while True:
                request = read_frame(client)
                (api,) = struct.unpack_from(">h", request, 4)
                if api == PRODUCE and self.cut:
                    self.swallow(broker, request)
                    break
                broker.sendall(request)
                client.sendall(self.changed(api, read_frame(broker)))
        if not self.late or self.late[0] is not broker:
            broker.close()

    def swallow(self, broker: socket.socket, request: bytes) -> None:
        if self.cut is Cut.REQUEST_LATE:
            self.late = (broker, request)
        else:
            broker.sendall(request)
            read_frame(broker)
        self.cut = None
        self.has_cut.set()

    def changed(self, api: int, response: bytes) -> bytes:
        if api in (METADATA, FIND_COORDINATOR):
            host = HOST.encode()
            return response.replace(host + struct.pack(">i", self.broker_port), host + struct.pack(">i", self.port))
        # The response ends with the error code of its one partition, and, from version 3 on, with empty tags.
        if api == ADD_PARTITIONS_TO_TXN and self.late and response.endswith(bytes(5)):
            broker, request = self.late
            self.late = None
            with broker:
                broker.sendall(request)
                read_frame(broker)
        return response
