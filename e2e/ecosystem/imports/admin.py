"""Administers either broker with librdkafka."""

from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
)
from harness import client
from harness.processes import LIMIT_SECONDS

from . import batches


def results(futures):
    return [future.result(LIMIT_SECONDS) for future in futures.values()]


class Admin(AdminClient):
    def __init__(self, run, broker):
        super().__init__(client.settings(broker))
        self.run = run
        self.broker = broker

    def create(self, topic, partitions=1, config=None, replicas=1):
        results(self.create_topics([NewTopic(topic, partitions, replicas, config=config or {})]))
        self.wait_for_partitions(topic, partitions)

    def create_compacted(self, topic, delete_retention_ms):
        eager = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}
        self.create(topic, config=eager | {"delete.retention.ms": delete_retention_ms})

    def grow(self, topic, partitions):
        results(self.create_partitions([NewPartitions(topic, partitions)]))
        self.wait_for_partitions(topic, partitions)

    def wait_for_partitions(self, topic, count):
        def are_served():
            try:
                return all(self.end(topic, partition) >= 0 for partition in range(count))
            except KafkaException:
                return False

        self.run.wait_for(f"partitions of {topic}", lambda: sum(name == topic for name, _ in self.leaders()), count)
        self.run.wait_for(f"leaders of {topic}", are_served)

    def configure(self, kind, name, config):
        """None removes a key."""
        operations = {True: AlterConfigOpType.DELETE, False: AlterConfigOpType.SET}
        entries = [ConfigEntry(key, value, incremental_operation=operations[value is None]) for key, value in config.items()]
        results(self.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=entries)]))

    def commit(self, group, topic, offsets):
        def succeeds():
            try:
                return not any(each.error for each in consumer.commit(offsets=client.positions(topic, offsets), asynchronous=False))
            except KafkaException:
                # The coordinator may still be loading.
                return False

        with client.consumer(self.broker, group) as consumer:
            self.run.wait_for(f"a commit of {group}", succeeds)

    def leaders(self):
        """The leading node, or None, by topic and partition. Kafka's own topics are left out."""
        metadata = self.list_topics(timeout=LIMIT_SECONDS)
        topics = [topic for name, topic in sorted(metadata.topics.items()) if not name.startswith("__")]
        return {(topic.topic, each.id): metadata.brokers.get(each.leader) for topic in topics for each in topic.partitions.values()}

    def start(self, topic, partition=0):
        return results(self.list_offsets({TopicPartition(topic, partition): OffsetSpec.earliest()}))[0].offset

    def end(self, topic, partition=0):
        return results(self.list_offsets({TopicPartition(topic, partition): OffsetSpec.latest()}))[0].offset

    def trim(self, topic, offset):
        results(self.delete_records([TopicPartition(topic, 0, offset)]))

    def batches(self, topic, partition=0):
        return batches.read(self.leaders()[topic, partition].port, topic, partition, self.start(topic, partition))
