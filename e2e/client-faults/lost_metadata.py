"""lost_metadata.py BOOTSTRAP provoke|control: prints `waits` if one of several new consumers of librdkafka stays
out of its group, and otherwise `reads`.

A proxy closes one connection of each: that on which it first asks for the metadata of its subscription. The control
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
# The fault depends on a race between librdkafka's threads. A few consumers in a hundred escape it, because they do not
# bootstrap again or because the lost request was not the one that their join waits for.
ATTEMPTS = 5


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


def reads(consumer: Consumer) -> bool:
    deadline = time.monotonic() + JOIN_SECONDS
    while time.monotonic() < deadline:
        message = consumer.poll(0.2)
        if message is not None and message.error() is None:
            return True
    return False


def main(bootstrap: str, mode: str) -> None:
    name = f"lost-metadata-{mode}"
    create_topic(bootstrap, name)
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce(name, b"value")
    assert producer.flush(PATIENCE_SECONDS) == 0
    way_out = {"metadata.recovery.strategy": "none"} if mode == "control" else {}
    for attempt in range(ATTEMPTS):
        proxy = LosingProxy(int(bootstrap.split(":")[1]), name)
        settings = {
            "bootstrap.servers": f"127.0.0.1:{proxy.port}",
            "group.id": f"{name}-{attempt}",
            "auto.offset.reset": "earliest",
        }
        consumer = Consumer(settings | way_out)
        consumer.subscribe([name])
        has_read = reads(consumer)
        assert proxy.has_lost
        if not has_read:
            break
        consumer.close()
    print("reads" if has_read else "waits", flush=True)
    # close() of a consumer that waits would wait too.
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
