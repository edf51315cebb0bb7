"""Copies the input with one producer, and rewinds from memory. ../../README.md describes the programs."""

import itertools
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition, libversion

BOOTSTRAP, NAME = sys.argv[1:3]
CLUSTER = {"bootstrap.servers": BOOTSTRAP}
# Without this, librdkafka can hang after its only broker was down: see docs/guide/clients.md.
if "," not in BOOTSTRAP and libversion()[1] >= 0x020A0000:
    CLUSTER["metadata.recovery.strategy"] = "none"


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if error.args[0].txn_requires_abort() or not error.args[0].retriable():
                raise


def delivered(error, message):
    if error is None:
        print("acked", message.value().decode(), flush=True)


def main():
    producer = Producer(CLUSTER | {"transactional.id": NAME})
    consumer = Consumer(CLUSTER | {"group.id": NAME, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["input"])
    retry(producer.init_transactions)
    batch = []
    for attempt in itertools.count():
        batch = batch or [message for message in consumer.consume(500, 0.02) if not message.error()]
        if not batch:
            continue
        producer.begin_transaction()
        for message in batch:
            value = f"{message.partition()} {message.offset()} {message.value().decode()} {attempt}"
            producer.produce(NAME, value, partition=message.partition(), on_delivery=delivered)
        producer.flush()
        time.sleep(attempt % 3 * 0.01)
        ends = {message.partition(): message.offset() + 1 for message in batch}
        offsets = [TopicPartition("input", partition, end) for partition, end in ends.items()]
        retry(producer.send_offsets_to_transaction, offsets, consumer.consumer_group_metadata())
        try:
            retry(producer.commit_transaction)
        except KafkaException as error:
            print("refused", error, flush=True)
            retry(producer.abort_transaction)
        else:
            print("committed", flush=True)
            batch = []


main()
