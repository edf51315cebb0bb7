"""The activities of the failover matrix with kafka-python."""

import sys
import time
from pathlib import Path

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import PARTITIONS, repeat, report, run_until_input_ends

BOOTSTRAP, NAME = sys.argv[1:]
CLUSTER = {"bootstrap_servers": BOOTSTRAP.split(",")}


def produce():
    producer = KafkaProducer(**CLUSTER)

    def send():
        for partition in range(PARTITIONS):
            producer.send(NAME, b"busy", partition=partition).add_callback(lambda sent: report(f"produce {sent.partition}"))

    repeat("produce", 1, send)


def consume(topic, group):
    consumer = KafkaConsumer(topic, group_id=group, auto_offset_reset="earliest", **CLUSTER)
    # A consumer that joins before it has the topic's metadata can get an empty assignment.
    consumer.partitions_for_topic(topic)

    def poll():
        for records in consumer.poll(1000).values():
            for record in records:
                report(f"{record.value.decode()} {record.partition}")

    repeat(group, 0.05, poll)


def transact_until_error():
    producer = KafkaProducer(transactional_id=NAME, **CLUSTER)
    try:
        producer.init_transactions()
        while True:
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                producer.send("output", b"value", partition=partition)
            producer.send_offsets_to_transaction({TopicPartition(NAME, 0): OffsetAndMetadata(0, "", -1)}, f"{NAME}-offsets")
            producer.commit_transaction()
            report("transaction")
            time.sleep(1)
    finally:
        producer.close(timeout=1)


def administer_until_error():
    # The admin client of version 2 refreshes its list of brokers only when it is created.
    admin = KafkaAdminClient(**CLUSTER)
    is_version_2 = hasattr(admin, "list_consumer_groups")
    try:
        while True:
            admin.describe_topics([NAME])
            (admin.list_consumer_groups if is_version_2 else admin.list_groups)()
            report("admin")
            time.sleep(1)
    finally:
        admin.close()


produce()
consume(NAME, NAME)
consume("quiet", f"{NAME}-quiet")
if hasattr(KafkaProducer, "init_transactions"):
    repeat("transaction", 1, transact_until_error)
else:
    report("no-transactions")
repeat("admin", 1, administer_until_error)
run_until_input_ends()
