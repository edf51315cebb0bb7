"""Measures a broker on a bucket next to the store alone: versitygw behind a proxy that adds a delay to each request.

    python3 e2e/bucket/bench.py [DELAY_MS] [TAKEOVERS] [PART...]

Parts: speed, single_node, takeovers, reference, lag, cpu, cost, traffic, transactions, and for
stock producers java, librdkafka, tuned and many_partitions.
It needs Linux, the package confluent-kafka, the Java client of `cargo xtask e2e`, and release builds of ottla and
ottla-bench; OTTLA_BINARY and OTTLA_BENCH_BINARY name other builds.
"""

import concurrent.futures
import contextlib
import functools
import itertools
import json
import os
import pathlib
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from delay_proxy import with_delay_proxy
from harness import HERE, Node, World, free_port, leader_of, start_cluster, wait_until
from stock_producers import WINDOW, Java, Librdkafka, bare_put_seconds, seconds_for_each_partition

BENCH = os.environ.get("OTTLA_BENCH_BINARY", HERE.parents[1] / "target/release/ottla-bench")
SECONDS_PER_MONTH = 30 * 86_400
FLUSH_SECONDS = 0.25
POOL = concurrent.futures.ThreadPoolExecutor(8)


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


def report(name, value, at_most=None, at_least=None, note=""):
    is_met, goal = (value <= at_most, f"at most {at_most}") if at_least is None else (value >= at_least, f"at least {at_least}")
    print(f"{name}: {value:.3g}; goal {goal}: {'met' if is_met else 'MISSED'}{note and f' ({note})'}", flush=True)


def report_median(name, values, **goal):
    report(name, statistics.median(values), note=f"{min(values):.2f} - {max(values):.2f}", **goal)


@functools.cache
def store_speed(world):
    return json.loads(world.ottla("bucket probe s3://events --speed -o json"))["speed"]


def put_seconds(world):
    return store_speed(world)["put_seconds"]


def count_puts(world):
    """Returns a function that gives the PUTs a second since this call."""
    before = world.proxy.requests["PUT"]
    begun = time.monotonic()
    return lambda: (world.proxy.requests["PUT"] - before) / (time.monotonic() - begun)


@contextlib.contextmanager
def cluster(world, flags="", **options):
    """New nodes on an empty prefix, the leader first."""
    # The start is not measured.
    delay, world.proxy.delay = world.proxy.delay, 0
    nodes = start_cluster(world, f"--bucket s3://events/{time.monotonic_ns()} {flags}", **options)
    world.proxy.delay = delay
    yield nodes
    for node in reversed(nodes):
        node.kill()


def bench(command, node, **settings):
    """Runs ottla-bench, which sends all requests to this node, and returns its figures. Its times are microseconds."""
    words = [f"{name}={value}" for name, value in settings.items()]
    line = subprocess.check_output([BENCH, command, f"broker={node.address}", *words], text=True)
    figures = dict(word.split("=") for word in line.split() if "=" in word)
    return {name: float(figures[name]) for name in ["bytes", "seconds", "p50"] if name in figures}


def start_load(nodes, bytes_per_second, seconds, batch_bytes=16 << 10):
    """Writes at an equal rate to each node, in requests of at least 256 KiB, and reads the records there once.

    Returns a function that waits for the end and returns the bytes that were read.
    """
    each, connections = max(1, (256 << 10) // batch_bytes), 24 // len(nodes)
    rate = bytes_per_second / len(nodes) / (each * batch_bytes)
    topics = {node: {"topic": f"load-{node.port}", "partitions": each * connections} for node in nodes}
    for node, topic in topics.items():
        bench("topic", node, do="create", **topic)
    readers, writers = [], []
    for node, topic in topics.items():
        shape = {"batch": batch_bytes, "each": each, "connections": connections, "rate": rate}
        readers.append(POOL.submit(bench, "fetch", node, follow=1, max=32 << 20, warm=0, millis=seconds * 1000 + 2000, **topic))
        writers.append(POOL.submit(bench, "produce", node, warm=0, millis=seconds * 1000, **shape, **topic))

    def finish():
        for writer in writers:
            writer.result()
        read = sum(reader.result()["bytes"] for reader in readers)
        if read < 0.9 * bytes_per_second * seconds:
            print(f"  overloaded: {read / 1e6:.0f} of {bytes_per_second * seconds / 1e6:.0f} MB were written and read")
        return read

    return finish


def speed(world):
    throughput, latency = [], []
    for number in range(3):
        store = json.loads(world.ottla("bucket probe s3://events --speed -o json"))["speed"]
        node = leader_of(Node(world, f"--bucket s3://events/speed-{number}"))
        send([client := producer(node)], 1)
        latency.append(statistics.median(send([client], 1000) for _ in range(64)) / store["put_seconds"])
        bench("topic", node, do="create", partitions=16)
        load = bench("produce", node, partitions=16, connections=16, batch=1_000_000, inflight=5, warm=0, bytes=256 << 20, millis=60_000)
        throughput.append(load["bytes"] / load["seconds"] / store["bytes_per_second"])
        node.kill()
    report_median("throughput of 256 MiB / that of the store", throughput, at_least=0.8)
    report_median("idle latency / that of a PUT", latency, at_most=1.3)


def idle(world, name, millions):
    before = world.proxy.requests.copy()
    time.sleep(20)
    requests = world.proxy.requests - before
    per_month = requests.total() / 20 * SECONDS_PER_MONTH / 1e6
    report(f"million requests in an idle month, {name}", per_month, millions, note=f"in 20 s: {dict(requests)}")


def report_deviation(name, value, by_server):
    note = f"{value:.1f} and {by_server:.1f}"
    report(f"{name}, % off the server's count", abs(value / by_server - 1) * 100, 2, note=note)


def single_node(world):
    world.proxy.requests.clear()
    node = leader_of(Node(world, "--bucket s3://events/single --set ottla.bucket.heartbeat.ms=0"))
    send([producer(node)], 100_000, 500)
    idle(world, "one node without heartbeats", 0)
    counted = node.metric("ottla_bucket_requests_total")
    report_deviation("requests that one node counted", counted, world.proxy.requests.total())
    node.kill()


def takeovers(world, count):
    nodes = [Node(world, "--bucket s3://events/takeovers") for _ in range(3)]
    client = producer(*nodes)
    for event, goal in [(signal.SIGKILL, 3), (signal.SIGTERM, 0.5)]:
        seconds = []
        for _ in range(count):
            wait_until(lambda: sum(node.is_replica() for node in nodes) == 2, "two replicas have joined")
            # The client learns of the node that has just returned.
            client.list_topics()
            send([client], 1)
            leader, begun = leader_of(*nodes), time.monotonic()
            leader.process.send_signal(event)
            leader.process.wait()
            send([client], 1)
            seconds.append(time.monotonic() - begun)
            leader.start()
        report_median(f"seconds from {event.name} to the next acknowledgement", seconds, at_most=goal)
        if event == signal.SIGKILL:
            report("the longest of these", max(seconds), 6)
    wait_until(leader.is_replica, "the node has joined")
    idle(world, "three nodes", 2)
    for node in nodes:
        node.kill()


def reference(world):
    """Small requests arrive at a replica at all phases of its flush interval."""
    put = put_seconds(world)
    with cluster(world, "--set ottla.cluster.inline.max.bytes=0 --set ottla.cluster.flush.ms=250") as (_, replica, _):
        bench("topic", replica, do="create", partitions=8)
        ack = bench("produce", replica, partitions=8, connections=8, batch=1024, rate=37, warm=1000, millis=6000)["p50"] / 1e6
        assert replica.metric("ottla_uploaded_bytes_total") > 0
    note = f"{ack * 1e3:.0f} ms; a PUT takes {put * 1e3:.0f} ms"
    report("latency by reference less half a flush / two PUTs", (ack - FLUSH_SECONDS / 2) / (2 * put), 1.3, note=note)


def arrival_times(node, seconds):
    """When a consumer on this node received each offset."""
    consumer = Consumer({"bootstrap.servers": node.address, "client.id": node.client_id, "group.id": "lag"})
    consumer.assign([TopicPartition("load", 0, 0)])
    times, end = {}, time.monotonic() + seconds
    while time.monotonic() < end:
        if (record := consumer.poll(0.1)) is not None:
            times[record.offset()] = time.monotonic()
    consumer.close()
    return times


def lag(world):
    """How much later a consumer on a replica receives a record than a consumer on the leader."""
    put, rate = put_seconds(world), 50
    with cluster(world) as (leader, replica, _):
        bench("topic", leader, do="create")
        consumers = [POOL.submit(arrival_times, node, 13) for node in [leader, replica]]
        bench("produce", leader, connections=4, batch=1024, rate=rate, warm=0, millis=12_000)
        on_leader, on_replica = (consumer.result() for consumer in consumers)
        assert replica.metric("ottla_topic_fetched_records_total") > 0
    # The consumers connect during the first two seconds.
    lags = [on_replica.get(offset, float("inf")) - at for offset, at in on_leader.items() if offset >= 2 * rate]
    note = f"median {statistics.median(lags) / put:.2f}, {len(lags)} records"
    report("p99 of a replica's lag / a PUT", statistics.quantiles(lags, n=100)[98] / put, 2, note=note)


def cpu_seconds_per_gb(world, count, is_rewritten):
    flags, seconds = ("--set ottla.tail.max.bytes=134217728", 12) if is_rewritten else ("", 5)
    with cluster(world, flags, count=count) as nodes:
        before = sum(node.cpu_seconds() for node in nodes)
        read = start_load(nodes, 40e6, seconds)()
        used = sum(node.cpu_seconds() for node in nodes) - before
        if bool(nodes[0].metric("ottla_rewritten_bytes_total")) != is_rewritten:
            print(f"  not comparable: the log was {'not ' * is_rewritten}rewritten")
    return used / (read / 1e9)


def cpu(world):
    """The nodes' CPU time at 40 MB/s in batches of 16 KiB."""
    for is_rewritten, name, goal in [(False, "without rewriting", 1.2), (True, "with rewriting", 2.5)]:
        one, three = (cpu_seconds_per_gb(world, count, is_rewritten) for count in [1, 3])
        report(f"CPU of three nodes / that of one, {name}", three / one, 1.4, note=f"{three:.2f} s/GB")
        report(f"CPU seconds of one node for a GB written and read, {name}", one, goal)


def cost(world):
    """At 20 MB/s a job begins every 13.4 s, so the span contains two of them."""
    put_ms, warm_up_seconds, span_seconds = max(1, round(put_seconds(world) * 1e3)), 8, 27
    with cluster(world) as nodes:
        finish = start_load(nodes, 20e6, warm_up_seconds + span_seconds + 1)
        time.sleep(warm_up_seconds)
        addresses = " ".join(f"--http 127.0.0.1:{node.http}" for node in nodes)
        before, begun = world.proxy.requests.copy(), time.monotonic()
        counted = json.loads(world.ottla(f"cost {addresses} --seconds {span_seconds} -o json"))
        requests, seconds = world.proxy.requests - before, time.monotonic() - begun
        finish()
    estimated = json.loads(world.ottla(f"cost --rate 20MB/s --nodes 3 --put-ms {put_ms} -o json"))
    report_deviation("requests/s by ottla cost --http", counted["per_second"], requests.total() / seconds)
    report_deviation("requests/s by ottla cost --rate", estimated["per_second"], requests.total() / seconds)
    for name, table in [("--http", counted), ("--rate", estimated)]:
        classes = sorted({row["class"] for row in table["requests"]})
        rates = {one: sum(row["per_second"] for row in table["requests"] if row["class"] == one) for one in classes}
        print(f"  {name}:", *(f"{one} {rate:.1f}" for one, rate in rates.items()))
    print("  server:", *(f"{method} {count / seconds:.1f}" for method, count in sorted(requests.items())))


class CountingRelay:
    """Passes connections on to a port, and counts the bytes of both directions."""

    def __init__(self, target_port):
        self.listener, self.chunk_sizes = socket.create_server(("127.0.0.1", 0)), []
        self.port, self.target_port = self.listener.getsockname()[1], target_port
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            with contextlib.suppress(ConnectionError):
                pair = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.target_port))
                for ends in [pair, pair[::-1]]:
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while chunk := source.recv(1 << 20):
                self.chunk_sizes.append(len(chunk))
                target.sendall(chunk)
            target.shutdown(socket.SHUT_WR)


def traffic(world):
    """All bytes on the leader's internal port, TLS included, while the replicas receive 20 MB/s."""
    for batch_bytes in [16 << 10, 1 << 20]:
        relay = CountingRelay(free_port())
        flags = f"--listen-internal 127.0.0.1:{relay.target_port} --advertise-internal 127.0.0.1:{relay.port}"
        with cluster(world, leader_flags=flags) as (_, *replicas):
            finish = start_load(replicas, 20e6, 6, batch_bytes)
            relay.chunk_sizes.clear()
            produced = finish()
        report(f"bytes between nodes / bytes produced, batches of {batch_bytes >> 10} KiB", sum(relay.chunk_sizes) / produced, 0.01)


def transactions(world):
    """Each producer sends a record, an offset and a commit to the leader, one after the other."""
    put, producers = put_seconds(world), 64
    with cluster(world) as (leader, *_):
        for topic in ["bench-input", "bench-output"]:
            bench("topic", leader, do="create", topic=topic, partitions=producers)
        cell = f"cell {leader.address} 2 {producers} 1 6000\ngo\n"
        puts = count_puts(world)
        said = subprocess.check_output([BENCH, "worker"], input=cell, text=True)
    assert said.startswith("ready\ndone "), said
    seconds, *times = said.split()[2:]
    rate = len(times) / float(seconds)
    report("transactions/s / (64 / three PUTs)", rate * 3 * put / producers, at_least=0.8, note=f"{rate:.0f}/s, {puts():.0f} PUTs/s")


def flood(world, client, partitions, role, settings):
    """One producer writes to one of three nodes. Returns its bytes a second, and the PUTs a second."""
    with cluster(world) as nodes:
        node = nodes[role == "replica"]
        bench("topic", node, do="create", topic="flood", partitions=partitions)
        rates = client.flood("flood", {"bootstrap.servers": node.address, "client.id": node.client_id} | settings)
        next(rates)
        puts = count_puts(world)
        [result] = [(rate, puts()) for rate in rates]
    return result


def default_producer(world, client):
    """The limit is a window of requests for each bare PUT of one request, or the throughput of the store if that is less."""
    for partitions, role in itertools.product([1, 6], ["leader", "replica"]):
        requests, size = client.window(partitions)
        allowed = requests * size / bare_put_seconds(world, size)
        limit = min(allowed, store_speed(world)["bytes_per_second"])
        rate, puts = flood(world, client, partitions, role, {})
        note = f"{rate / 1e6:.1f} of {limit / 1e6:.1f} MB/s{', the limit of the store' * (limit < allowed)}, {puts:.0f} PUTs/s"
        report(f"{client.name}, partitions: {partitions}, on a {role} / what its window allows", rate / limit, at_least=0.7, note=note)


def java(world):
    default_producer(world, Java(world))


def librdkafka(world):
    default_producer(world, Librdkafka())


def tuned(world):
    for client in [Java(world), Librdkafka()]:
        rate, puts = flood(world, client, 1, "replica", client.tuning)
        print(f"{type(client).__name__} with {client.tuning}, one partition, on a replica: {rate / 1e6:.1f} MB/s, {puts:.0f} PUTs/s")


def many_partitions(world):
    """librdkafka sends a request for each partition, five at a time to each node."""
    partitions = 1000
    put = bare_put_seconds(world, 1000)
    with cluster(world) as nodes:
        bench("topic", nodes[0], do="create", topic="wide", partitions=partitions)
        seconds = seconds_for_each_partition("wide", partitions, {"bootstrap.servers": nodes[0].address})
    least = partitions / (WINDOW * len(nodes)) * put
    name = "idempotent librdkafka, a record for each of 1,000 partitions / what its window allows"
    report(name, least / seconds, at_least=0.7, note=f"{seconds:.2f} s; the least is {least:.2f} s")


if __name__ == "__main__":
    delay_ms, count = map(int, sys.argv[1:3] + ["60", "20"][len(sys.argv) - 1 :])
    with tempfile.TemporaryDirectory() as folder, World("versitygw", pathlib.Path(folder)) as world:
        world.proxy.delay = delay_ms / 1000
        parts = {"speed": speed, "single_node": single_node, "takeovers": lambda world: takeovers(world, count)}
        parts |= {part.__name__: part for part in [reference, lag, cpu, cost, traffic, transactions]}
        stock_parts = {part.__name__: part for part in [java, librdkafka, tuned, many_partitions]}
        parts |= stock_parts
        light_world = with_delay_proxy(world)
        for name in sys.argv[3:] or parts:
            try:
                parts[name](light_world if name in stock_parts else world)
            except Exception:
                print(*(log.read_text()[-3000:] for log in world.folder.glob("*.log")), sep="\n")
                raise
