"""`ottla export kafka` copies to Apache Kafka while it is killed, and every group continues with the right record."""

import json
import time
from bisect import bisect_left
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, ConsumerGroupTopicPartitions, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import client
from harness.brokers import AUTHORIZER
from harness.checks import check, equal
from harness.processes import LIMIT_SECONDS, output_of
from harness.run import Broker, Run

TOPICS = {
    "orders": {"retention.ms": "-1", "max.message.bytes": "2000000", "ottla.write.path": "auto"},
    "customers": {"cleanup.policy": "compact", "segment.ms": "1000", "max.compaction.lag.ms": "1000"},
    "stamped": {"message.timestamp.type": "LogAppendTime"},
}
KILLS = 6
GROUPS = 40
KEYS = 500

# The offset of a record, and all that its copy must keep.
type Record = tuple[int, tuple[Any, ...]]
type Content = dict[tuple[str, int], list[Record]]


def write_transactions(run: Run, producer: Producer, count: int) -> None:
    """A third of them abort."""
    for _ in range(count):
        producer.begin_transaction()
        for topic in TOPICS:
            for _ in range(run.random.randrange(600)):
                key = run.random.randrange(KEYS)
                value = None if key % 50 == 0 else run.random.randbytes(run.random.randrange(400))
                producer.produce(topic, value, str(key), key % client.PARTITIONS, headers={"trace": run.random.randbytes(4)})
        equal(producer.flush(LIMIT_SECONDS), 0, "unacknowledged records")
        if run.random.randrange(3):
            producer.commit_transaction()
        else:
            producer.abort_transaction()


def content(broker: Broker) -> Content:
    records: Content = {(topic, partition): [] for topic in TOPICS for partition in range(client.PARTITIONS)}
    unread = set(records)
    with client.consumer(broker, "judge", {"enable.partition.eof": True, "auto.offset.reset": "error"}) as reader:
        reader.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in unread])
        while unread:
            message = reader.poll(LIMIT_SECONDS)
            check(message is not None, f"{unread} cannot be read")
            place = (message.topic(), message.partition())
            if error := message.error():
                equal(error.code(), KafkaError._PARTITION_EOF, f"the error of {place}")
                unread.discard(place)
            else:
                records[place].append((message.offset(), (message.key(), message.value(), message.headers(), message.timestamp()[1])))
    return records


def place_groups(run: Run, source: Broker) -> None:
    """Anywhere: at markers, at aborted, compacted or deleted records, and at both ends."""
    admin = AdminClient(client.settings(source))
    with client.consumer(source, "judge") as reader:
        ends = {place: reader.get_watermark_offsets(TopicPartition(*place))[1] for place in content(source)}
    for group in range(GROUPS):
        offsets = [TopicPartition(*place, [0, end][group] if group < 2 else run.random.randint(0, end)) for place, end in ends.items()]
        [future] = admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(f"group-{group}", offsets)]).values()
        future.result()


def unread_by(broker: Broker, group: str, records: Content) -> dict[tuple[str, int], list[tuple[Any, ...]]]:
    unread = {}
    for topic in TOPICS:
        for partition, offset in enumerate(client.committed_offsets(broker, group, topic)):
            check(offset >= 0, f"{group} has no position in {topic}")
            held = records[topic, partition]
            unread[topic, partition] = [data for _, data in held[bisect_left(held, offset, key=lambda record: record[0]) :]]
    return unread


def compare(source: Broker, kafka: Broker) -> None:
    here, there = content(source), content(kafka)
    for group in (f"group-{number}" for number in range(GROUPS)):
        copies = unread_by(kafka, group, there)
        for place, expected in unread_by(source, group, here).items():
            copy = copies[place]
            if place[0] == "customers":
                # Each cluster compacts when it likes, so only the last record of each key is certain.
                copy, expected = ([*{data[0]: data for data in records}.values()] for records in (copy, expected))
                copy, expected = sorted(copy, key=lambda data: data[0]), sorted(expected, key=lambda data: data[0])
            check(copy == expected, f"{group} would read {len(copy)} records of {place} instead of these {len(expected)}")


def exercise(run: Run) -> str:
    source = run.start_broker(AUTHORIZER | {"log.cleaner.backoff.ms": 500})
    kafka = run.start_kafka(AUTHORIZER)

    def ottla(broker: Broker, *words: str) -> Any:
        return json.loads(output_of([run.binary, *words, "-b", broker.address, "-ojson"], run.folder))

    admin = AdminClient(client.settings(source))
    for future in admin.create_topics([NewTopic(name, client.PARTITIONS, 1, config=config) for name, config in TOPICS.items()]).values():
        future.result()
    ottla(source, "acl", "add", "--principal=User:billing", "--consumer", "--topic=orders", "--group=billing")
    producer = Producer(client.settings(source) | {"transactional.id": "shop"})
    producer.init_transactions()
    write_transactions(run, producer, 30)
    run.wait_for("the source has compacted", lambda: len(content(source)["customers", 0]) <= KEYS)

    command = ["export", "kafka", kafka.address, "--no-schemas"]
    ottla(source, *command)
    for kill in range(KILLS):
        export = run.start("export", [run.binary, *command, "--follow", "-b", source.address])
        until = time.monotonic() + run.random.uniform(1, 6)
        while time.monotonic() < until:
            write_transactions(run, producer, 1)
        check(not export.crashed(), "the export has ended")
        export.kill()
        if kill == KILLS // 2:
            run.kill_and_restart(kafka.process)
    ottla(source, "topic", "delete-records", "orders", "--before=100")
    place_groups(run, source)
    result = ottla(source, *command, "--finish")

    compare(source, kafka)
    equal(ottla(kafka, "acl", "list"), ottla(source, "acl", "list"), "the ACLs")
    for name, config in TOPICS.items():
        known = {key: value for key, value in config.items() if not key.startswith("ottla.")}
        copied = ottla(kafka, "topic", "describe", name)[0]["configs"]
        equal({key: copied.get(key) for key in known}, known, f"the settings of {name}")
    records = sum(topic["records"] for topic in result["topics"])
    return f"{records} records and the positions of {result['groups']} groups, after {KILLS} kills"
