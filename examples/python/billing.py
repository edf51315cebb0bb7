"""Reads orders and writes one receipt for each, exactly once.

python3 billing.py BOOTSTRAP_SERVERS INSTANCE_NAME
"""

import logging
import sys
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

MAX_BATCH = 100


class Billing:
    def __init__(self, bootstrap: str, instance: str) -> None:
        # Without the second setting, librdkafka 2.16 can hang after it has lost all its connections.
        cluster = {"bootstrap.servers": bootstrap, "metadata.recovery.strategy": "none"}
        self.consumer = Consumer(
            {
                **cluster,
                "group.id": "billing",
                "enable.auto.commit": False,
                "isolation.level": "read_committed",
                "auto.offset.reset": "earliest",
                "session.timeout.ms": 10_000,
            }
        )
        # The id is unique to this instance and survives its restarts, so a restart aborts what a crash left open.
        self.producer = Producer({**cluster, "transactional.id": f"billing-{instance}"})
        self.batch: list[Message] = []

    def run(self) -> None:
        retry(self.producer.init_transactions)
        self.consumer.subscribe(["orders"], on_revoke=self.forget, on_lost=self.forget)
        while True:
            self.poll_batch()
            if not self.batch:
                continue
            try:
                self.commit_batch()
            except KafkaException as exception:
                # A fenced producer cannot recover. Exit, and let the supervisor decide whether to restart.
                if exception.args[0].fatal():
                    raise
                logging.warning("aborting the transaction: %s", exception)
                retry(self.producer.abort_transaction)
                self.rewind()
            self.batch.clear()

    def poll_batch(self) -> None:
        while len(self.batch) < MAX_BATCH:
            message = self.consumer.poll(0 if self.batch else 1)
            if message is None:
                return
            error = message.error()
            if error is None:
                self.batch.append(message)
            elif error.fatal():
                raise KafkaException(error)
            else:
                logging.warning("cannot read: %s", error)

    def forget(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        """A rebalance takes these partitions away. Their next owner reads the collected messages again."""
        revoked = {(partition.topic, partition.partition) for partition in partitions}
        self.batch = [message for message in self.batch if (message.topic(), message.partition()) not in revoked]

    def commit_batch(self) -> None:
        self.producer.begin_transaction()
        for order in self.batch:
            self.producer.produce("receipts", key=order.key(), value=b"receipt for " + (order.value() or b""))
        # Commit the offset of the next message, and not that of the last one.
        offsets = [TopicPartition(*partition, last + 1) for partition, (_, last) in self.offset_ranges().items()]
        # With the group metadata, the broker refuses the offsets if this consumer has lost its partitions.
        group = self.consumer.consumer_group_metadata()
        retry(lambda: self.producer.send_offsets_to_transaction(offsets, group))
        retry(self.producer.commit_transaction)

    def rewind(self) -> None:
        """An abort does not move the consumer, so without this the batch would be skipped."""
        for partition, (first, _) in self.offset_ranges().items():
            self.consumer.seek(TopicPartition(*partition, first))

    def offset_ranges(self) -> dict[tuple[str, int], tuple[int, int]]:
        """The first and the last offset that the batch has of each partition."""
        ranges: dict[tuple[str, int], tuple[int, int]] = {}
        for message in self.batch:
            topic, partition, offset = message.topic(), message.partition(), message.offset()
            assert topic is not None and partition is not None and offset is not None
            first, _ = ranges.get((topic, partition), (offset, offset))
            ranges[topic, partition] = (first, offset)
        return ranges


def retry(call: Callable[[], object]) -> None:
    """After a timeout the outcome of a call is unknown, and only the same call can find it out."""
    while True:
        try:
            call()
            return
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    billing = Billing(sys.argv[1], sys.argv[2])
    try:
        billing.run()
    finally:
        billing.consumer.close()
