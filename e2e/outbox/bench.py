"""One measurement of `cargo xtask bench outbox`, for the side `ottla` or `debezium`. It prints NAME=NUMBER pairs."""

import contextlib
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import debezium
from confluent_kafka import TopicPartition
from processes import PATIENCE, cpu_seconds, memory_mib
from world import INSERT, TOPIC, World

PAYLOAD = "to_jsonb(repeat('x', 498))"
WARM_UP_ROWS = 200_000
ROWS = 300_000
# The relay is stopped while each part is inserted, which must take less than its wal_sender_timeout.
PART_ROWS = 100_000


def receive(consumer, count):
    messages = consumer.consume(count, PATIENCE)
    assert len(messages) == count and not any(message.error() for message in messages)
    return messages


def drain(world, relay, consumer, rows):
    """Relays a backlog of transactions with ten rows each, and returns the seconds that it took."""
    seconds = 0
    insert = f"{INSERT} SELECT 'order', t * 10 + n, {PAYLOAD} FROM generate_series(1, 10) n"
    for _ in range(rows // PART_ROWS):
        relay.send_signal(signal.SIGSTOP)
        world.db.sql(f"DO $$BEGIN FOR t IN 1..{PART_ROWS // 10} LOOP {insert}; COMMIT; END LOOP; END$$")
        begun = time.monotonic()
        relay.send_signal(signal.SIGCONT)
        for _ in range(PART_ROWS // 1000):
            receive(consumer, 1000)
        seconds += time.monotonic() - begun
    if world.outbox:
        world.await_empty_table()
    return seconds


def latencies(world, consumer, count):
    """The sorted microseconds from the start of each commit to the consumer, at 100 rows per second."""

    def insert():
        with world.db.connect(autocommit=True) as connection:
            begun = time.monotonic()
            for number in range(count):
                time.sleep(max(0, begun + number / 100 - time.monotonic()))
                connection.execute(f"{INSERT} VALUES ('order', %s, {PAYLOAD})", [str(time.monotonic())])

    inserts = ThreadPoolExecutor().submit(insert)
    starts = (float(receive(consumer, 1)[0].key()) for _ in range(count))
    micros = sorted((time.monotonic() - start) * 1e6 for start in starts)
    inserts.result()
    return micros


def main(side, seconds):
    with World("bench") as world:
        world.create_schema()
        if side == "debezium":
            world.outbox = {}
        world.start(state="streaming" if world.outbox else None)
        world.ottla("topic", "create", TOPIC, "--partitions=6")
        processes = [world.nodes[0].process]
        if side == "debezium":
            processes.append(debezium.start(world, debezium.TUNED))
            debezium.await_streaming(world)
        consumer = world.enter_context(contextlib.closing(world.consumer(**{"enable.partition.eof": False, "fetch.wait.max.ms": 500})))
        consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(6)])
        idle = memory_mib(processes[0], "VmRSS")
        drain(world, processes[-1], consumer, WARM_UP_ROWS)
        cpu = sum(map(cpu_seconds, processes))
        sample = {"records": ROWS, "bytes": 500 * ROWS, "requests": ROWS // 10, "seconds": drain(world, processes[-1], consumer, ROWS)}
        sample["relay_cpu"] = sum(map(cpu_seconds, processes)) - cpu
        # Otherwise the backlog's dirty pages and dead rows would compete with the broker's syncs.
        world.db.sql("VACUUM")
        world.db.sql("CHECKPOINT")
        os.sync()
        micros = latencies(world, consumer, max(1, int(100 * float(seconds))))
        sample |= {"p50": micros[len(micros) // 2], "p99": micros[len(micros) * 99 // 100]}
        sample |= {"peak": sum(map(memory_mib, processes)), "broker_growth": memory_mib(processes[0]) - idle}
        print(" ".join(f"{name}={value}" for name, value in sample.items()))


main(*sys.argv[1:])
