"""The loads of `cargo xtask bench pipeline` that use librdkafka. It answers one request, as Pipeline.java does."""

import itertools
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

KIND, BOOTSTRAP, NAME, MILLIS, RATE = input().split()
CLUSTER = {"bootstrap.servers": BOOTSTRAP}
INPUT = f"{NAME}-0"
WARM_UP_SECONDS = 2
# Longer than the session timeout of 45 s.
COMMIT_SECONDS = 60
MAX_LAG_SECONDS = 5


def report(unit, seconds, latencies):
    count = len(latencies)
    p50, p99 = (sorted(latencies)[count * percent // 100] * 1e6 for percent in (50, 99))
    print(f"done requests={count} {unit}={count} seconds={seconds} p50={p50} p99={p99}")


def transact():
    producer = Producer(CLUSTER | {"transactional.id": NAME})
    group = Consumer(CLUSTER | {"group.id": NAME}).consumer_group_metadata()
    producer.init_transactions()
    offsets = itertools.count()

    def run(seconds):
        end = time.monotonic() + seconds
        while (begun := time.monotonic()) < end:
            producer.begin_transaction()
            for key in range(10):
                producer.produce(f"{NAME}-1", bytes(100), str(key))
            producer.send_offsets_to_transaction([TopicPartition(INPUT, 0, next(offsets))], group)
            producer.commit_transaction()
            yield time.monotonic() - begun

    list(run(WARM_UP_SECONDS))
    print("measuring")
    latencies = list(run(int(MILLIS) / 1000))
    report("transactions", sum(latencies), latencies)


def feed(due_times):
    producer = Producer(CLUSTER)
    for due in due_times:
        time.sleep(max(0, due - time.monotonic()))
        producer.produce(INPUT, bytes(100), partition=0)
        producer.poll(0)
    producer.flush()


def commit():
    """Commits asynchronously after each record."""
    latencies = []
    failures = []

    def committed(error, places):
        if error:
            failures.append(error)
        else:
            latencies.append(time.monotonic() - due_times[places[0].offset - 1])

    settings = {"group.id": NAME, "auto.offset.reset": "earliest", "enable.auto.commit": False, "on_commit": committed}
    consumer = Consumer(CLUSTER | settings)
    consumer.subscribe([INPUT], on_revoke=lambda *_: failures.append("the consumer has lost its partitions"))
    while not consumer.assignment():
        consumer.poll(0.1)
    time.sleep(WARM_UP_SECONDS)
    print("measuring")
    begun = time.monotonic()
    due_times = [begun + number / int(RATE) for number in range(COMMIT_SECONDS * int(RATE))]
    threading.Thread(target=feed, args=[due_times], daemon=True).start()
    while len(latencies) < len(due_times) and not failures:
        if (message := consumer.poll(0.01)) is not None:
            consumer.commit(message, asynchronous=True)
        if time.monotonic() > due_times[-1] + MAX_LAG_SECONDS:
            failures.append(f"only {len(latencies)} of {len(due_times)} commits are confirmed")
    if failures:
        print("error", failures[0])
    else:
        report("records", time.monotonic() - begun, latencies)
    consumer.close()


{"transact": transact, "commit": commit}[KIND]()
print("closed")
