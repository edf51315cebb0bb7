"""share_close.py BOOTSTRAP provoke|control: prints whether close() of librdkafka's share consumer `hangs` or `returns`.

A consumer that receives an assignment asks for the name of its topic. A proxy delays that response until the consumer
has begun to leave its group. The control delays it only until a moment before close(). No response is changed, except
that the proxy's port replaces the broker's.
"""

import contextlib
import os
import queue
import socket
import struct
import sys
import threading
import time
from collections.abc import Iterator

from confluent_kafka import ShareConsumer, TopicCollection
from confluent_kafka.admin import AdminClient, NewTopic

METADATA, SHARE_GROUP_HEARTBEAT = 3, 76
PATIENCE_SECONDS = 120
# After the broker has answered every request, close() needs milliseconds.
CLOSE_SECONDS = 20


def frames(connection: socket.socket) -> Iterator[bytes]:
    with contextlib.suppress(OSError), connection.makefile("rb") as stream:
        while size := stream.read(4):
            yield size + stream.read(int.from_bytes(size))


class Proxy:
    def __init__(self, broker_port: int, topic_id: bytes, member_prefix: bytes) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.broker_port = broker_port
        self.topic_id = topic_id
        self.member_prefix = member_prefix
        self.is_delaying = threading.Event()
        self.may_continue = threading.Event()
        self.is_leaving = threading.Event()
        self.has_left = threading.Event()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            broker = socket.create_connection(("127.0.0.1", self.broker_port))
            kinds: queue.Queue[str] = queue.Queue()
            for relay in (self.relay_requests, self.relay_responses):
                threading.Thread(target=relay, args=(client, broker, kinds), daemon=True).start()

    def kind_of(self, request: bytes) -> str:
        api = int.from_bytes(request[4:6])
        if api == METADATA and self.topic_id in request:
            return "topic name"
        if api == SHARE_GROUP_HEARTBEAT:
            member = request.split(self.member_prefix, 1)[1]
            # The length of a compact string counts itself.
            if struct.unpack_from(">i", member, member[0]) == (-1,):
                return "leave"
        return "other"

    def relay_requests(self, client: socket.socket, broker: socket.socket, kinds: queue.Queue[str]) -> None:
        for request in frames(client):
            kind = self.kind_of(request)
            kinds.put(kind)
            broker.sendall(request)
            if kind == "leave":
                self.is_leaving.set()

    def relay_responses(self, client: socket.socket, broker: socket.socket, kinds: queue.Queue[str]) -> None:
        old, new = (b"127.0.0.1" + port.to_bytes(4) for port in (self.broker_port, self.port))
        for response in frames(broker):
            kind = kinds.get()
            if kind == "topic name":
                self.is_delaying.set()
                self.may_continue.wait()
            if kind == "leave":
                # The consumer handles the name of the topic first.
                time.sleep(2)
            client.sendall(response.replace(old, new))
            if kind == "leave":
                self.has_left.set()


def create_topic(bootstrap: str, name: str) -> bytes:
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(name, 1)])[name].result()
    while name not in admin.list_topics(timeout=PATIENCE_SECONDS).topics:
        time.sleep(0.1)
    topic_id = admin.describe_topics(TopicCollection([name]))[name].result().topic_id
    return struct.pack(">qq", topic_id.get_most_significant_bits(), topic_id.get_least_significant_bits())


def main(bootstrap: str, mode: str) -> None:
    group = f"share-close-{mode}"
    proxy = Proxy(int(bootstrap.split(":")[1]), create_topic(bootstrap, f"topic-{mode}"), group.encode())
    consumer = ShareConsumer({"bootstrap.servers": f"127.0.0.1:{proxy.port}", "group.id": group})
    consumer.subscribe([f"topic-{mode}"])
    assert proxy.is_delaying.wait(PATIENCE_SECONDS), "the consumer does not ask for the name of its topic"
    if mode == "control":
        proxy.may_continue.set()
        consumer.poll(5)
    closing = threading.Thread(target=consumer.close, daemon=True)
    closing.start()
    assert proxy.is_leaving.wait(PATIENCE_SECONDS), "the consumer does not leave its group"
    proxy.may_continue.set()
    assert proxy.has_left.wait(PATIENCE_SECONDS), "the broker does not answer the consumer that leaves"
    closing.join(CLOSE_SECONDS)
    print("hangs" if closing.is_alive() else "returns", flush=True)
    # The destructor of a consumer that hangs would hang too.
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
