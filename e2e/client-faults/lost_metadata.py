"""lost_metadata.py BOOTSTRAP provoke|control: prints whether a new consumer of librdkafka `reads` or `waits`.

A proxy closes one connection: that on which the consumer first asks for the metadata of its subscription. The control
loses the same request, and has metadata.recovery.strategy=none. No response is changed, except that the
proxy's port replaces the broker's.
"""

import contextlib
import os
import socket
import sys
import time

from confluent_kafka import Consumer, Producer
from outage import Proxy
from share_close import METADATA, PATIENCE_SECONDS, create_topic, frames

# Many times what a consumer needs to join, and much less than the five minutes between its refreshes.
JOIN_SECONDS = 45


class LosingProxy(Proxy):
    def __init__(self, broker_port: int, topic: str) -> None:
        self.topic = topic.encode()
        self.has_lost = False
        super().__init__(broker_port)

    def relay(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            if source.getsockname()[1] != self.port:
                return super().relay(source, target)
            for frame in frames(source):
                if not self.has_lost and int.from_bytes(frame[4:6]) == METADATA and self.topic in frame:
                    self.has_lost = True
                    return source.shutdown(socket.SHUT_RDWR)
                target.sendall(frame)


def main(bootstrap: str, mode: str) -> None:
    name = f"lost-metadata-{mode}"
    create_topic(bootstrap, name)
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce(name, b"value")
    assert producer.flush(PATIENCE_SECONDS) == 0
    proxy = LosingProxy(int(bootstrap.split(":")[1]), name)
    settings = {"bootstrap.servers": f"127.0.0.1:{proxy.port}", "group.id": name, "auto.offset.reset": "earliest"}
    way_out = {"metadata.recovery.strategy": "none"} if mode == "control" else {}
    consumer = Consumer(settings | way_out)
    consumer.subscribe([name])
    deadline = time.monotonic() + JOIN_SECONDS
    has_read = False
    while not has_read and time.monotonic() < deadline:
        message = consumer.poll(0.2)
        has_read = message is not None and message.error() is None
    assert proxy.has_lost
    print("reads" if has_read else "waits", flush=True)
    # close() of a consumer that waits would wait too.
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
