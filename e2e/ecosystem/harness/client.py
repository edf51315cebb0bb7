"""Writes the input of a check and reads its output with librdkafka, which none of the programs uses itself."""

import time
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from .checks import check, equal
from .processes import LIMIT_SECONDS

PARTITIONS = 3


def settings(broker):
    return {"bootstrap.servers": broker.address, "broker.address.family": "v4", "log_level": 2}


def consumer(broker, group, overrides=None):
    own = {"group.id": group, "enable.auto.commit": False, "fetch.wait.max.ms": 50}
    return closing(Consumer(settings(broker) | own | (overrides or {})))


def numbered(prefix, start, stop):
    return [f"{prefix}-{number}" for number in range(start, stop)]


def create_topics(broker, *topics):
    admin = AdminClient(settings(broker))
    for future in admin.create_topics([NewTopic(topic, PARTITIONS, 1) for topic in topics]).values():
        future.result()


def produce(broker, topic, values):
    """Writes value `i` to partition `i % PARTITIONS`."""
    send(Producer(settings(broker) | {"enable.idempotence": True}), topic, values)


def begin_transaction(broker):
    producer = Producer(settings(broker) | {"transactional.id": "ecosystem", "transaction.timeout.ms": 600_000})
    producer.init_transactions()
    producer.begin_transaction()
    return producer


def produce_aborted(broker, topic):
    """Writes records to every partition that a read_committed consumer must skip."""
    producer = begin_transaction(broker)
    send(producer, topic, numbered("aborted", 0, 10 * PARTITIONS))
    producer.abort_transaction()


def send(producer, topic, values):
    errors = []
    for index, value in enumerate(values):
        producer.produce(topic, value, partition=index % PARTITIONS, on_delivery=lambda error, _: errors.append(error))
    equal(producer.flush(LIMIT_SECONDS), 0, f"unacknowledged records of {topic}")
    equal([error for error in errors if error], [], f"errors when producing to {topic}")


def read(broker, topic, isolation="read_committed"):
    """Returns the values of all partitions, one partition after the other. A missing topic has no values."""
    deadline = time.monotonic() + LIMIT_SECONDS
    with consumer(broker, "ecosystem-reader", {"isolation.level": isolation, "enable.partition.eof": True}) as reader:
        metadata = reader.list_topics(timeout=LIMIT_SECONDS).topics.get(topic)
        remaining = set(metadata.partitions if metadata else [])
        values = {partition: [] for partition in sorted(remaining)}
        reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in remaining])
        while remaining:
            check(time.monotonic() < deadline, f"partitions {remaining} of {topic} cannot be read to their end")
            if (message := reader.poll(1)) is None:
                continue
            if error := message.error():
                check(error.code() == KafkaError._PARTITION_EOF, f"reading {topic}: {error}")
                remaining.discard(message.partition())
            else:
                values[message.partition()].append(message.value().decode())
    return [value for partition in values.values() for value in partition]


def wait_for_values(run, broker, topic, values, isolation="read_committed"):
    run.wait_for(f"missing records of {topic}", lambda: len(set(values) - set(read(broker, topic, isolation))), 0)


def count_aborted(broker, topic):
    """Returns the number of records that only read_uncommitted shows."""
    return len(read(broker, topic, "read_uncommitted")) - len(read(broker, topic))


def positions(topic, offsets):
    return [TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]


def committed_offsets(broker, group, topic):
    with consumer(broker, group) as reader:
        partitions = [TopicPartition(topic, partition) for partition in range(PARTITIONS)]
        return [position.offset for position in reader.committed(partitions, LIMIT_SECONDS)]


def join(run, broker, protocol, topic):
    """Returns the only member of a group that is named after its protocol."""
    overrides = {"group.protocol": protocol, "client.id": "member", "max.poll.interval.ms": 3_600_000}
    member = run.enter_context(consumer(broker, protocol, overrides))
    member.subscribe([topic])

    def count_assigned():
        member.poll(0.1)
        return len(member.assignment())

    run.wait_for(f"partitions of the {protocol} member", count_assigned, PARTITIONS)
    return member
