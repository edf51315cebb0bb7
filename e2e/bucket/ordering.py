"""Checks that librdkafka, which has no idempotence by default, keeps its order when a new node takes over partitions.

    e2e/bucket/ordering versitygw|moto
"""

import pathlib
import sys
import tempfile
import time

from confluent_kafka import Producer
from harness import Node, World, wait_until

BUCKET = "--bucket s3://events/shop"
TOPIC = "orders"
PARTITIONS = 12
PRODUCERS = 24
# Longer than librdkafka lingers, so the record has left. Shorter than a node needs to store it.
SEND_SECONDS = 0.03


class Writer:
    def __init__(self, bootstrap, number):
        # With one id for all, a producer could owe its order to the connections of the others.
        self.producer = Producer({"bootstrap.servers": bootstrap, "client.id": f"writer-{number}"})
        self.offsets = {}

    def leaders(self):
        """Refreshes the metadata, as the client does every five minutes."""
        partitions = self.producer.list_topics(TOPIC, timeout=30).topics[TOPIC].partitions
        return {index: partition.leader for index, partition in partitions.items()}

    def send(self, name, partition, size):
        def delivered(error, message):
            assert error is None, error
            self.offsets[name] = message.offset()

        self.producer.produce(TOPIC, b"x" * size, partition=partition, on_delivery=delivered)

    def flush(self):
        assert self.producer.flush(30) == 0, "records were not acknowledged"

    def is_overtaken(self, partition, new_leader, other_partition):
        """The large records go to the previous node, and the small one to the new node."""
        # The client asks a node for metadata that it has just used. The previous node would answer after the records.
        self.send("other", other_partition, 10)
        self.flush()
        # The first is uploaded at once. The node then collects the second one for its next data object.
        for name in ["first", "earlier"]:
            self.send(name, partition, 200_000)
            time.sleep(SEND_SECONDS)
        assert self.leaders()[partition] == new_leader
        self.send("later", partition, 10)
        self.flush()
        return self.offsets["later"] < self.offsets["earlier"]


def start_node(world):
    node = Node(world, BUCKET)
    wait_until(node.role, "the node serves")
    return node


def check(world):
    leader, _ = start_node(world), start_node(world)
    world.ottla(f"topic create {TOPIC} --partitions {PARTITIONS} -b {leader.address}")
    world.proxy.delay = 0.05
    observer, *writers = (Writer(leader.address, number) for number in range(PRODUCERS + 1))
    before = observer.leaders()
    # Half of them have written every partition. The others have not written the one that moves.
    for number, writer in enumerate(writers):
        for partition in range(PARTITIONS) if number % 2 else [index for index, node in before.items() if node == 1]:
            writer.send("first", partition, 10)
        writer.flush()

    start_node(world)
    after = observer.leaders()
    partition = next(index for index in before if (before[index], after[index]) == (2, 3))
    other = next(index for index in before if before[index] == after[index] == 1)
    overtaken = sum(writer.is_overtaken(partition, 3, other) for writer in writers)
    assert overtaken == 0, f"the later record has the lower offset for {overtaken} of {PRODUCERS} producers"


if __name__ == "__main__":
    (store,) = sys.argv[1:] or sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder, World(store, pathlib.Path(folder)) as world:
        check(world)
    print(f"{store}: {PRODUCERS} producers kept their order")
