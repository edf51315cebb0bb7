"""Writes the content of an old cluster: records in the formats 0, 1 and 2, records past their retention, groups and ACLs."""

import json
import socket
import time
from typing import Any

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AclBinding
from harness import client
from harness.checks import equal
from harness.processes import LIMIT_SECONDS
from harness.run import Broker, Run

from . import batches
from .admin import Admin, results
from .old_sources import USER
from .sources import DAY_MS
from .writers import LibrdkafkaTransactions, Writer, values

# In the order of their numbers.
CODECS = ["none", "gzip", "snappy", "lz4"]
# The `message.format.version` of each old record format.
OLD_FORMATS = {0: "0.9.0", 1: "0.10.2"}
GROUPS = [f"group-{number}" for number in range(500)]
# The topic whose first records are past their retention, and the offset of the group that has yet to read them.
AGING, SLOW_GROUP, SLOW_OFFSET = "aging", "slow", 5
SUBJECT = "orders-value"
SCHEMA = '"string"'


def now_ms() -> int:
    return int(time.time() * 1000)


class OldContent:
    def __init__(self, run: Run, broker: Broker, has_old_formats: bool) -> None:
        self.run = run
        self.broker = broker
        self.admin = Admin(run, broker)
        self.formats = [*OLD_FORMATS, 2] if has_old_formats else [2]
        self.old_topics: list[str] = []

    def create(self) -> None:
        for number in self.formats:
            self.write_format(number)
        self.write_compacted()
        self.write_schema()
        self.write_transactions()
        self.write_aging()
        self.commit_groups()
        rights = [AclBinding("TOPIC", "*", "LITERAL", f"User:{USER}", "*", each, "ALLOW") for each in ["READ", "DESCRIBE_CONFIGS"]]
        with_host_name = AclBinding("TOPIC", "ledger", "LITERAL", "User:partner", "partner.example", "READ", "ALLOW")
        results(self.admin.create_acls([*rights, with_host_name]))

    def create_topic(self, topic: str, number: int, config: dict[str, Any], partitions: int = 1) -> None:
        if number in OLD_FORMATS:
            config = config | {"message.format.version": OLD_FORMATS[number]}
            self.old_topics.append(topic)
        self.admin.create(topic, partitions, config)

    def writer(self, codec: str) -> Writer:
        """The old formats have no producer ids."""
        return Writer(self.broker, {"enable.idempotence": False, "compression.type": codec})

    def random_record(self, partition: int) -> dict[str, Any]:
        random = self.run.random
        key, value = (random.choice([None, b"", random.randbytes(8), random.randbytes(4) * 100]) for _ in range(2))
        return {"partition": partition, "key": key, "value": value, "timestamp": now_ms() - random.randrange(DAY_MS)}

    def write_format(self, number: int) -> None:
        """Each codec gets a partition, whose start lies inside a batch."""
        for kind in ["CreateTime", "LogAppendTime"]:
            topic = f"format-{number}-{kind}"
            self.create_topic(topic, number, {"message.timestamp.type": kind}, len(CODECS))
            for partition, codec in enumerate(CODECS):
                writer = self.writer(codec)
                # The last batch is larger than the first response that the import asks for.
                for count in [40, 40, 400]:
                    writer.write(topic, [self.random_record(partition) for _ in range(count)])
                results(self.admin.delete_records([TopicPartition(topic, partition, 7)]))
                equal(self.stored_form(topic, partition, 7), (number, partition), f"format and codec of {topic}-{partition}")

    def stored_form(self, topic: str, partition: int, offset: int) -> tuple[int, int]:
        """The record format and the codec of the batch at an offset."""
        with socket.create_connection(("127.0.0.1", self.broker.port), LIMIT_SECONDS) as connection, connection.makefile("rwb") as stream:
            data = batches.fetch(stream, topic, partition, offset)
        return data[16], data[22 if data[16] == 2 else 17] & 7

    def write_compacted(self) -> None:
        """One partition lives through all formats, and compaction leaves gaps inside its compressed batches."""
        topic = "compacted"
        config = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}
        self.create_topic(topic, self.formats[0], config)
        for number in self.formats:
            self.admin.configure("TOPIC", topic, {"message.format.version": OLD_FORMATS.get(number, "0.11.0")})
            self.run.wait_for(f"{topic} has format {number}", lambda: self.write_filler(topic), number)
            for codec in CODECS:
                keys = [f"kept-{number}-{codec}-{index}" if index % 3 == 1 else "filler" for index in range(12)]
                self.writer(codec).write(topic, [{"key": key, "value": key * 20} for key in keys])

        def count_replaced() -> int:
            self.write_filler(topic)
            return client.read(self.broker, topic).count("filler" * 20)

        self.run.wait_for(f"replaced records of {topic}", count_replaced, 0)
        self.admin.configure("TOPIC", topic, {"min.compaction.lag.ms": str(DAY_MS)})

    def write_filler(self, topic: str) -> int:
        """Returns the format in which it was stored."""
        self.writer("none").write(topic, [{"key": "filler", "value": "rolls a segment"}])
        return self.stored_form(topic, 0, self.admin.end(topic) - 1)[0]

    def write_schema(self) -> None:
        self.create_topic("_schemas", self.formats[0], {"cleanup.policy": "compact"})
        key = {"keytype": "SCHEMA", "subject": SUBJECT, "version": 1, "magic": 1}
        value = {"subject": SUBJECT, "version": 1, "id": 7, "schema": SCHEMA, "deleted": False}
        self.writer("none").write("_schemas", [{"key": json.dumps(key), "value": json.dumps(value)}])

    def write_transactions(self) -> None:
        self.admin.create("ledger")
        producer = LibrdkafkaTransactions(self.broker, "accountant")
        for commits in [True, False, True]:
            producer.begin()
            producer.write("ledger", values(f"commits-{commits}", 5))
            producer.end(commits)
        self.run.wait_for("the end behind the markers", lambda: self.admin.end("ledger"), 18)

    def write_aging(self) -> None:
        """Kafka keeps the old records, because their segment has young ones."""
        self.admin.create(AGING, config={"segment.ms": 365 * DAY_MS})
        for count, days in [(10, 8), (90, 3)]:
            self.writer("none").write(AGING, [record | {"timestamp": now_ms() - days * DAY_MS} for record in values(days, count)])
        self.admin.commit(SLOW_GROUP, AGING, [SLOW_OFFSET])

    def commit_groups(self) -> None:
        topic = f"format-{self.formats[0]}-CreateTime"
        for number, group in enumerate(GROUPS):
            offsets = [TopicPartition(topic, partition, 7 + (number + partition) % 400, f"of {group}") for partition in range(len(CODECS))]
            # The coordinator may still be loading.
            request = [ConsumerGroupTopicPartitions(group, offsets)]
            self.run.wait_for(f"a commit of {group}", lambda request=request: self.commits(request))

    def commits(self, request: list[ConsumerGroupTopicPartitions]) -> bool:
        return not any(each.error for each in results(self.admin.alter_consumer_group_offsets(request))[0].topic_partitions)
