"""Transactional producers with one interface. librdkafka has version 1 of the protocol, and Java version 2, whose markers raise epochs."""

from confluent_kafka import Producer
from harness import client
from harness.checks import equal
from harness.processes import LIMIT_SECONDS


class Writer:
    """A producer of librdkafka. The records of one call form one batch for each partition, as far as its size allows."""

    def __init__(self, broker, settings=None):
        # With the default strategy a transactional producer can stall after an outage (e2e/client-faults).
        own = {"enable.idempotence": True, "linger.ms": 10_000, "metadata.recovery.strategy": "none"}
        self.producer = Producer(client.settings(broker) | own | (settings or {}))

    def write(self, topic, records):
        """A record has the keyword arguments of `Producer.produce`."""
        self.producer.list_topics(topic, LIMIT_SECONDS)
        errors = []
        for record in records:
            self.producer.produce(topic, **({"partition": 0} | record), on_delivery=lambda error, _: errors.append(error))
        equal(self.producer.flush(LIMIT_SECONDS), 0, f"unacknowledged records of {topic}")
        equal([error for error in errors if error], [], f"errors when producing to {topic}")


class LibrdkafkaTransactions(Writer):
    def __init__(self, broker, name):
        super().__init__(broker, {"transactional.id": name, "transaction.timeout.ms": 900_000, "compression.type": "lz4"})
        self.producer.init_transactions(LIMIT_SECONDS)

    def begin(self):
        self.producer.begin_transaction()

    def end(self, commits):
        (self.producer.commit_transaction if commits else self.producer.abort_transaction)(LIMIT_SECONDS)


class JavaTransactions:
    def __init__(self, java, broker, name):
        self.call = lambda command, *words: java.call(broker, command, name, *words)

    def begin(self):
        self.call("begin")

    def write(self, topic, records):
        for record in records:
            self.call("send", topic, record.get("partition", 0), record.get("key"), record["value"])
        self.call("flush")

    def end(self, commits):
        self.call("commit" if commits else "abort")


def values(prefix, count):
    return [{"value": value} for value in client.numbered(prefix, 0, count)]
