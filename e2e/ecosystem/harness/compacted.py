"""Compacted topics with one partition, whose tombstones expire within seconds."""

import json

from confluent_kafka import Producer, TopicPartition

from .checks import equal
from .client import consumer, settings
from .processes import LIMIT_SECONDS, output_of

BROKER_SETTINGS = {"log.cleaner.backoff.ms": 500}
TOPIC_SETTINGS = ["cleanup.policy=compact", "segment.ms=2000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0"]


def ottla(run, broker, *words):
    return output_of([run.binary, *words, "-b", broker.address], run.folder)


def write(broker, topic, records):
    """Writes each key and value in a batch of its own."""
    producer = Producer(settings(broker) | {"enable.idempotence": True})
    for key, value in records:
        producer.produce(topic, value, key)
        equal(producer.flush(LIMIT_SECONDS), 0, f"unacknowledged records of {topic}")


def offsets_in(run, broker, topic):
    return [json.loads(line)["offset"] for line in ottla(run, broker, "consume", topic, "--exit-at-end", "-o", "json").splitlines()]


def compact(run, broker, topic, remaining):
    """Waits until only these offsets remain. Apache Kafka leaves its active segment alone."""
    ottla(run, broker, "topic", "alter", topic, *(f"--config={setting}" for setting in TOPIC_SETTINGS))
    if run.against == "ottla":
        run.wait_for(f"the offsets in {topic}", lambda: offsets_in(run, broker, topic), remaining)


def await_commit(run, broker, group, topic, offset):
    with consumer(broker, group) as reader:
        run.wait_for(f"the offset of {group}", lambda: reader.committed([TopicPartition(topic, 0)], LIMIT_SECONDS)[0].offset, offset)
