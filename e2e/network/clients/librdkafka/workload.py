"""A producer, a consumer and transactional workers with confluent-kafka. ../../README.md describes them."""

import itertools
import os
import sys
import threading
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

sys.path.insert(0, str(Path(__file__).parents[3] / "failover/clients"))

from activities import PARTITIONS, repeat, report

BOOTSTRAP, NAME, WORKERS, PADDING_BYTES, PAUSE_MILLIS = sys.argv[1:]
CLUSTER = {"bootstrap.servers": BOOTSTRAP}
INPUT = f"{NAME}-input"
OUTPUT = f"{NAME}-output"
ABORT_EVERY = 10


def produce(stopping):
    producer = Producer(CLUSTER | {"enable.idempotence": True})
    padding = bytes(int(PADDING_BYTES))

    def delivered(error, message):
        if error is None:
            report(f"produce {message.partition()} {message.value().decode()} {message.latency() * 1000:.0f}")
        else:
            report(f"failed {error.name()}")

    for number in itertools.count():
        if stopping.is_set():
            break
        for partition in range(PARTITIONS):
            producer.produce(INPUT, str(number), padding, partition=partition, on_delivery=delivered)
        time.sleep(int(PAUSE_MILLIS) / 1000)
        producer.poll(0)
    producer.flush()
    report("flushed")


def consume():
    consumer = Consumer(CLUSTER | {"group.id": f"{NAME}-tail", "auto.offset.reset": "earliest"})
    consumer.subscribe([INPUT])

    def poll():
        message = consumer.poll(1)
        if message is None:
            return
        if message.error():
            raise KafkaException(message.error())
        report(f"consume {message.partition()} {message.value().decode()}")

    repeat("consume", 0, poll)


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if error.args[0].txn_requires_abort() or not error.args[0].retriable():
                raise


class Worker:
    """Copies the input to the same partitions of the output."""

    def __init__(self, number):
        self.transactional_id = f"{NAME}-{number}"
        self.batch = []
        self.member = None
        self.transactions = 0
        self.consumer = Consumer(CLUSTER | {"group.id": NAME, "auto.offset.reset": "earliest", "enable.auto.commit": False})
        self.consumer.subscribe([INPUT], on_assign=self.begin_generation, on_revoke=self.forget, on_lost=self.forget)

    def begin_generation(self, consumer, _):
        # A member that has lost its partitions may have no generation later, and could then not be fenced.
        self.member = consumer.consumer_group_metadata()

    def forget(self, *_):
        self.batch.clear()

    def work_until_fatal_error(self):
        producer = Producer(CLUSTER | {"transactional.id": self.transactional_id})
        retry(producer.init_transactions)
        self.rewind()
        while True:
            self.poll()
            if self.batch and not self.transact(producer):
                self.rewind()

    def poll(self):
        self.batch.clear()
        wait = 1
        while len(self.batch) < 500 and (message := self.consumer.poll(wait)) is not None:
            if message.error():
                print(f"{time.strftime('%X')} poll: {message.error()}", file=sys.stderr, flush=True)
            else:
                self.batch.append(message)
                wait = 0

    def transact(self, producer):
        """Returns whether the batch was committed."""
        self.transactions += 1
        ends = {message.partition(): message.offset() + 1 for message in self.batch}
        producer.begin_transaction()
        try:
            for message in self.batch:
                producer.produce(OUTPUT, message.value(), partition=message.partition())
            for partition in range(PARTITIONS):
                producer.produce(OUTPUT, "filler", partition=partition)
            offsets = [TopicPartition(INPUT, partition, end) for partition, end in ends.items()]
            retry(producer.send_offsets_to_transaction, offsets, self.member)
            if self.transactions % ABORT_EVERY != 0:
                retry(producer.commit_transaction)
                for partition in ends:
                    report(f"pipeline {partition}")
                return True
            producer.flush()
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            print(f"{time.strftime('%X')} abort: {error}", file=sys.stderr, flush=True)
        retry(producer.abort_transaction)
        return False

    def rewind(self):
        if assignment := self.consumer.assignment():
            places = self.consumer.committed(assignment)
            for place in places:
                if place.error:
                    raise KafkaException(place.error)
                place.offset = OFFSET_BEGINNING if place.offset < 0 else place.offset
            self.consumer.assign(places)


def main():
    stopping = threading.Event()
    threading.Thread(target=produce, args=[stopping], daemon=True).start()
    consume()
    for number in range(int(WORKERS)):
        repeat(f"worker {number}", 0.1, Worker(number).work_until_fatal_error)
    sys.stdin.readline()
    stopping.set()
    sys.stdin.read()
    os._exit(0)


main()
