"""The Java client and librdkafka behind one interface, so that each application is written once.

A method takes the name of a consumer or a producer first. `offsets` takes one offset for each partition, from
the first on. `seek` and `mark` apply to the first partition.
"""

import subprocess
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from world import JAVA, PATIENCE


class ClientError(Exception):
    pass


def configuration(settings):
    return {"log_level": 0, **dict(setting.split("=") for setting in settings)}


class Java:
    """Remote.java runs the calls."""

    name = "java"
    software = "apache-kafka-java"
    command = [*JAVA, "Remote"]

    def __init__(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, method, *arguments):
        print(method, *arguments, file=self.process.stdin, flush=True)
        status, *values = self.process.stdout.readline().split()
        if status != "ok":
            raise ClientError(" ".join(values))
        return values

    def end(self):
        self.process.kill()


class Librdkafka:
    name = "librdkafka"
    software = "confluent-kafka-python"

    def __init__(self):
        self.clients = {}

    def call(self, method, name, *arguments):
        try:
            return getattr(self, method)(name, *arguments)
        except KafkaException as error:
            raise ClientError(str(error)) from error

    def end(self):
        self.clients.clear()

    def consumer(self, name, topic, *settings):
        self.clients[name] = Consumer({"fetch.wait.max.ms": 20, **configuration(settings)})
        self.clients[name].subscribe([topic])

    def producer(self, name, topic, *settings):
        self.clients[name] = Producer(configuration(settings))
        # Otherwise librdkafka waits up to a second before it connects, and again before it looks up the topic.
        self.clients[name].list_topics(topic, timeout=PATIENCE)
        self.clients[name].init_transactions(PATIENCE)

    def poll(self, name, *last):
        """The values up to these, one for each partition that has any."""
        values, deadline = [], time.monotonic() + PATIENCE
        while not set(map(str, last)) <= set(values):
            assert time.monotonic() < deadline, f"{name} has read only {values}"
            message = self.clients[name].poll(0.1)
            if message is not None:
                assert message.error() is None, message.error()
                values.append(message.value().decode())
        return values

    def seek(self, name, topic, offset):
        self.clients[name].seek(TopicPartition(topic, 0, offset))

    def mark(self, name, topic, offset):
        """Commits outside a transaction."""
        self.clients[name].commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)

    def close(self, name):
        self.clients.pop(name).close()

    def write(self, name, topic, *values):
        """Begins a transaction, and writes the values."""
        self.clients[name].begin_transaction()
        for value in values:
            self.clients[name].produce(topic, str(value))
        self.clients[name].flush(PATIENCE)

    def offsets(self, name, consumer, topic, *offsets):
        group = self.clients[consumer].consumer_group_metadata()
        positions = [TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]
        self.clients[name].send_offsets_to_transaction(positions, group, PATIENCE)

    def commit(self, name):
        self.clients[name].commit_transaction(PATIENCE)

    def abort(self, name):
        self.clients[name].abort_transaction(PATIENCE)
