"""Measures how long a record takes to reach a projection when the broker has a slow archive, and counts the PUTs of an
idle broker. `latency.py [SECONDS]` takes the delay of each request to the bucket."""

import contextlib
import random
import statistics
import sys
import time
import urllib.parse

from confluent_kafka import Producer, TopicPartition
from processes import PATIENCE, ROOT
from world import World

sys.path.append(str(ROOT / "e2e/bucket"))
from harness import Proxy

RECORDS = 100
IDLE_SECONDS = 60


def median_ms(world, topic):
    """From the start of a send to the consumer. The pauses keep the records out of step with the archive's timer."""
    producer = Producer({"bootstrap.servers": world.bootstrap, "linger.ms": 0})
    seconds = []
    with contextlib.closing(world.consumer(**{"enable.partition.eof": False, "fetch.wait.max.ms": 500})) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        for _ in range(RECORDS):
            begun = time.monotonic()
            producer.produce(topic, b"x" * 500)
            assert not consumer.poll(PATIENCE).error()
            seconds.append(time.monotonic() - begun)
            time.sleep(random.uniform(0, 0.2))
    producer.flush()
    return 1000 * statistics.median(seconds)


def main(delay="0.05"):
    with World("latency") as world:
        world.use_archive()
        proxy = Proxy(urllib.parse.urlsplit(world.environment["OTTLA_BUCKET_ENDPOINT"]).port)
        proxy.delay = float(delay)
        world.environment["OTTLA_BUCKET_ENDPOINT"] = f"http://127.0.0.1:{proxy.server_port}"
        world.begin()
        world.ottla("topic", "create", "projected", "ordinary", "--partitions=1")
        world.db.sql("SELECT ottla.advance_offset('projection', 'projected', 0, 0)")
        time.sleep(5)
        latencies = {topic: median_ms(world, topic) for topic in ["projected", "ordinary"]}
        with contextlib.closing(world.consumer()) as consumer:
            consumer.assign([TopicPartition("projected", 0, RECORDS)])
            time.sleep(5)
            before = proxy.requests["PUT"]
            time.sleep(IDLE_SECONDS)
            puts = proxy.requests["PUT"] - before
    for topic, latency in latencies.items():
        print(f"{topic}: {latency:.1f} ms, or {latency / 1000 / proxy.delay:.2f} times the delay")
    print(f"idle: {puts} PUTs in {IDLE_SECONDS} s")


main(*sys.argv[1:])
