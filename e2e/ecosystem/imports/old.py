"""Imports from old versions of Apache Kafka with ZooKeeper, and compares records, offsets and groups with librdkafka."""

import json
import time
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, ConsumerGroupTopicPartitions, KafkaError, TopicPartition
from harness import client
from harness.checks import check, equal
from harness.processes import LIMIT_SECONDS, output_of
from harness.run import Broker, Run

from . import comparison, old_sources
from .admin import Admin, results
from .old_content import AGING, GROUPS, SLOW_GROUP, SLOW_OFFSET, OldContent, now_ms
from .target import Target
from .writers import Writer, values

# With whether the version still writes the record formats 0 and 1.
VERSIONS = {"2.4.1": True, "2.8.2": True, "3.9.1": False}
HOUR_MS = 3_600_000

Facts = dict[str, Any]


def record_facts(broker: Broker, partitions: list[tuple[str, int]], isolation: str) -> Facts:
    facts: Facts = {}
    remaining = set(partitions)
    deadline = time.monotonic() + LIMIT_SECONDS
    with client.consumer(broker, "ecosystem-reader", {"isolation.level": isolation, "enable.partition.eof": True}) as reader:
        reader.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in partitions])
        while remaining:
            check(time.monotonic() < deadline, f"{remaining} cannot be read to their end")
            if (message := reader.poll(1)) is None:
                continue
            if error := message.error():
                check(error.code() == KafkaError._PARTITION_EOF, f"reading {message.topic()}: {error}")
                remaining.discard((message.topic(), message.partition()))
                continue
            # Format 0 has no timestamps, which format 2 writes as -1.
            timestamp = message.timestamp() if message.timestamp()[1] > 0 else None
            facts[f"{isolation} {message.topic()}-{message.partition()} {message.offset()}"] = message.key(), message.value(), timestamp
    return facts


def collect(run: Run, broker: Broker) -> Facts:
    admin = Admin(run, broker)
    partitions = [place for place in admin.leaders() if place[0] != AGING]
    facts = record_facts(broker, partitions, "read_uncommitted") | record_facts(broker, partitions, "read_committed")
    facts["id of the cluster"] = admin.list_topics(timeout=LIMIT_SECONDS).cluster_id
    for topic, partition in partitions:
        facts[f"bounds {topic}-{partition}"] = admin.start(topic, partition), admin.end(topic, partition)
    for group in admin.list_consumer_groups().result(LIMIT_SECONDS).valid:
        for each in results(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group.group_id)]))[0].topic_partitions:
            facts[f"offset {group.group_id} {each.topic}-{each.partition}"] = each.offset, each.metadata or ""
    return facts


def check_dry_run(run: Run, source: Broker, content: OldContent) -> None:
    report = json.loads(output_of([run.binary, "import", "kafka", source.address, "--dry-run", "--json"], run.folder))
    equal(report["converted_topics"], sorted(content.old_topics), "topics with old formats")
    equal(report["expired_topics"], [AGING], "topics with records past their retention")
    equal(report["stored_settings"], {"offsets.retention.minutes": str(old_sources.OFFSETS_RETENTION_MINUTES)}, "stored settings")
    equal([report["contents"][kind] for kind in ["groups", "acls", "subjects"]], [len(GROUPS) + 1, 2, 1], "groups, ACLs and subjects")
    equal([part for part in report["not_copied"] if part["essential"]], [], "missing essentials")
    check(any("User:partner" in part["what"] for part in report["not_copied"]), "the ACL with a host name is not named")


def check_behaviour(run: Run, source: Broker, copy: Broker) -> None:
    run.wait_for(f"the start of {AGING}", lambda: Admin(run, copy).start(AGING), SLOW_OFFSET)
    equal(client.read(copy, AGING), client.read(source, AGING)[SLOW_OFFSET:], f"records that {SLOW_GROUP} has yet to read")
    # Unlike Kafka 4, these versions accept any timestamp by default.
    for broker in [source, copy]:
        Writer(broker).write("ledger", [{"value": "ahead", "timestamp": now_ms() + 2 * HOUR_MS}])


def check_group_reset(run: Run, source: Broker) -> None:
    """The way back in the guide uses this command on Kafka."""
    output_of([run.binary, "group", "reset", SLOW_GROUP, "--all-topics", "--to", "end", "-b", source.address], run.folder)
    admin = Admin(run, source)
    group = results(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(SLOW_GROUP)]))[0]
    equal([each.offset for each in group.topic_partitions], [admin.end(AGING)], f"offsets of {SLOW_GROUP} after a reset")


def import_from(run: Run, version: str) -> str:
    kafka = old_sources.start(run, version)
    source = kafka.broker
    content = OldContent(run, source, VERSIONS[version])
    content.create()
    check_dry_run(run, source, content)
    name = f"copy-{version}"
    target = Target(run, name, [source.address])
    target.run_import()
    for topic in content.old_topics:
        if topic.startswith("format"):
            content.writer("gzip").write(topic, values("later", 30))
    target.run_import("--verify", "all")
    # Kafka lists no groups for this user. Those of the earlier runs must remain.
    Target(run, name, kafka.login).run_import("--finish", code=1, naming=["groups that may be hidden", "--force"])
    start = time.monotonic()
    Target(run, name, kafka.distant).run_import("--finish", naming=["finished"])
    seconds = time.monotonic() - start
    target.run_import("--finish", "--verify", "all", naming=["verified every batch"])
    facts = collect(run, source)
    equal(len(comparison.of_kind(facts, "offset")), 4 * len(GROUPS) + 1, "committed offsets of the source")
    copy = target.serve()
    comparison.check_copy(facts, collect(run, copy), f"the copy of {version}")
    check_behaviour(run, source, copy)
    copy.process.kill()
    Writer(source).write("ledger", values("forgotten", 7))
    target.run_import("--finish", code=1, naming=["records that the copy lacks", "ledger"])
    check_group_reset(run, source)
    kafka.stop()
    return f"{version}: {len(comparison.of_kind(facts, 'read_uncommitted'))} records, --finish took {seconds:.1f} s"


def exercise(run: Run) -> str:
    summaries = "; ".join(import_from(run, version) for version in VERSIONS)
    return f"all records and {len(GROUPS) + 1} groups are equal, at a round trip of {old_sources.ROUND_TRIP_SECONDS} s; {summaries}"
