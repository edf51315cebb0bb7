"""A proxy that only delays and counts requests. The one of harness.py takes too much CPU to stand for a fast store."""

import collections
import contextlib
import copy
import socket
import socketserver
import threading
import time

CHUNK_BYTES = 256 << 10


class Relay(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.store_port)) as store:
            store.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.copy_responses, args=[store], daemon=True).start()
            buffer = memoryview(bytearray(CHUNK_BYTES))
            while head := self.read_head():
                self.server.requests[head[0].split()[0].decode()] += 1
                left = sum(int(line.partition(b":")[2]) for line in head if line.lower().startswith(b"content-length:"))
                time.sleep(self.server.delay)
                store.sendall(b"".join(head))
                while left and (count := self.rfile.readinto(buffer[:left])):
                    store.sendall(buffer[:count])
                    left -= count
            store.shutdown(socket.SHUT_RDWR)

    def read_head(self):
        lines = []
        for line in self.rfile:
            lines.append(line)
            if line == b"\r\n":
                return lines
        return None

    def copy_responses(self, store):
        buffer = memoryview(bytearray(CHUNK_BYTES))
        with contextlib.suppress(OSError):
            while count := store.recv_into(buffer):
                self.connection.sendall(buffer[:count])
        with contextlib.suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)


class DelayProxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 256

    def __init__(self, store_port, delay):
        super().__init__(("127.0.0.1", 0), Relay)
        self.store_port = store_port
        self.server_port = self.server_address[1]
        self.delay = delay
        self.requests = collections.Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()


def with_delay_proxy(world):
    """The same store and processes, behind a DelayProxy."""
    world = copy.copy(world)
    world.proxy = DelayProxy(world.proxy.store_port, world.proxy.delay)
    world.environment = world.environment | {"AWS_ENDPOINT_URL_S3": f"http://127.0.0.1:{world.proxy.server_port}"}
    return world
