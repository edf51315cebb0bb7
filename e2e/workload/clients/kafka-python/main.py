"""The workload with kafka-python. It has no pipeline."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import BOOTSTRAP, INPUT, NAME, OUTPUT, PARTITIONS, repeat, report, run

CLUSTER = {"bootstrap_servers": BOOTSTRAP.split(",")}
LIST_GROUPS_TIMEOUT_SECONDS = 5


def produce():
    producer = KafkaProducer(**CLUSTER)

    def send():
        for partition in range(PARTITIONS):
            result = producer.send(INPUT, b"0", partition=partition)
            result.add_callback(lambda sent: report(f"produce {sent.partition}"))
            result.add_errback(lambda error: report(f"failed {error!r}"))

    repeat("produce", 1, send)


def consume(activity, topic):
    # Version 2 has no such setting.
    rack = {"client_rack": os.environ["WORKLOAD_RACK"]} if "WORKLOAD_RACK" in os.environ else {}
    consumer = KafkaConsumer(topic, group_id=f"{NAME}-{activity}", auto_offset_reset="earliest", **CLUSTER, **rack)
    # A consumer that joins before it has the topic's metadata can get an empty assignment.
    consumer.partitions_for_topic(topic)

    def poll():
        for records in consumer.poll(1000).values():
            for record in records:
                report(f"{activity} {record.partition} {record.value.decode()}")

    repeat(activity, 0.05, poll)


def transact_until_error():
    producer = KafkaProducer(transactional_id=NAME, **CLUSTER)
    try:
        producer.init_transactions()
        while True:
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                producer.send(OUTPUT, b"filler", partition=partition)
            producer.send_offsets_to_transaction({TopicPartition(INPUT, 0): OffsetAndMetadata(0, "", -1)}, f"{NAME}-transaction")
            producer.commit_transaction()
            report("transaction")
            time.sleep(1)
    finally:
        producer.close(timeout=1)


def transact():
    if hasattr(KafkaProducer, "init_transactions"):
        repeat("transaction", 1, transact_until_error)
    else:
        report("no-transactions")


def list_groups(admin):
    if not hasattr(admin, "list_consumer_groups"):
        admin.list_groups()
        return
    # Version 2.0 waits forever for a broker that has left since its last metadata, with any cluster.
    ThreadPoolExecutor(1).submit(admin.list_consumer_groups).result(LIST_GROUPS_TIMEOUT_SECONDS)


def administer_until_error():
    # The admin client of version 2 refreshes its list of brokers only when it is created.
    admin = KafkaAdminClient(**CLUSTER)
    try:
        while True:
            admin.describe_topics([INPUT])
            list_groups(admin)
            report("admin")
            time.sleep(1)
    except KafkaError:
        # After a timeout the client stays open, because closing it would make the abandoned call spin.
        admin.close()
        raise


run(
    produce=produce,
    consume=lambda: consume("consume", INPUT),
    quiet=lambda: consume("quiet", "quiet"),
    transaction=transact,
    admin=lambda: repeat("admin", 1, administer_until_error),
)
