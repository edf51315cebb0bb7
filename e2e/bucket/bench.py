"""Measures a broker on a bucket next to the store alone: versitygw behind a proxy that adds a delay to each request.

    python3 e2e/bucket/bench.py [DELAY_MS] [TAKEOVERS] [speed|single_node|takeovers]

It needs the package confluent-kafka.
"""

import json
import pathlib
import signal
import statistics
import sys
import tempfile
import time

from confluent_kafka import Producer
from harness import Node, World, leader_of, wait_until


def producer(*nodes):
    servers = ",".join(node.address for node in nodes)
    return Producer({"bootstrap.servers": servers, "linger.ms": 0, "reconnect.backoff.max.ms": 200, "log_level": 0})


def send(producers, size, count=1):
    """Returns the seconds until all records are acknowledged."""
    errors, value, begun = [], bytes(size), time.monotonic()
    for client in producers * count:
        client.produce("bench", value, on_delivery=lambda error, _: errors.append(error))
    assert not any([client.flush(120) for client in producers]) and not any(errors), errors
    return time.monotonic() - begun


def report(name, values):
    print(f"{name}: {statistics.median(values):.2f} [{min(values):.2f} - {max(values):.2f}]", flush=True)


def speed(world):
    throughput, latency = [], []
    for number in range(3):
        store = json.loads(world.ottla("bucket probe s3://events --speed -o json"))["speed"]
        node = leader_of(Node(world, f"--bucket s3://events/speed-{number}"))
        clients = [producer(node) for _ in range(16)]
        send(clients, 1)
        latency.append(statistics.median(send(clients[:1], 1000) for _ in range(64)) / store["put_seconds"])
        throughput.append(16 * 16 * 990_000 / send(clients, 990_000, 16) / store["bytes_per_second"])
        node.kill()
    report("K1 throughput of a burst / that of the store", throughput)
    report("K2 idle latency / that of a PUT", latency)


def idle(world, name):
    before = world.proxy.requests.copy()
    time.sleep(20)
    print(f"K11 requests in 20 idle seconds, {name}: {dict(world.proxy.requests - before)}")


def single_node(world):
    world.proxy.requests.clear()
    node = leader_of(Node(world, "--bucket s3://events/single --set ottla.bucket.heartbeat.ms=0"))
    send([producer(node)], 100_000, 500)
    idle(world, "one node without heartbeats")
    counted = node.metric("ottla_bucket_requests_total")
    print(f"K8 requests counted by the node and by the server: {counted:.0f} and {world.proxy.requests.total()}")
    node.kill()


def takeovers(world, count):
    nodes = [Node(world, "--bucket s3://events/takeovers") for _ in range(3)]
    client = producer(*nodes)
    for event in [signal.SIGKILL, signal.SIGTERM]:
        seconds = []
        for _ in range(count):
            wait_until(lambda: sum(node.is_replica() for node in nodes) == 2, "two replicas have joined")
            send([client], 1)
            leader, begun = leader_of(*nodes), time.monotonic()
            leader.process.send_signal(event)
            leader.process.wait()
            send([client], 1)
            seconds.append(time.monotonic() - begun)
            leader.start()
        report(f"K5 seconds from {event.name} to the next acknowledgement", seconds)
    wait_until(leader.is_replica, "the node has joined")
    idle(world, "three nodes")
    for node in nodes:
        node.kill()


if __name__ == "__main__":
    delay_ms, count = map(int, sys.argv[1:3] + ["60", "20"][len(sys.argv) - 1 :])
    with tempfile.TemporaryDirectory() as folder, World("versitygw", pathlib.Path(folder)) as world:
        world.proxy.delay = delay_ms / 1000
        parts = {"speed": speed, "single_node": single_node, "takeovers": lambda world: takeovers(world, count)}
        for name in sys.argv[3:] or parts:
            parts[name](world)
