"""MirrorMaker 2 replicates to and from Apache Kafka, exactly once, and is killed twice. Then it runs as the guide to migrating says."""

import connect
from harness import client
from harness.checks import check, exactly_once
from harness.packages import java, maven
from harness.processes import free_port, write_properties

ARTIFACTS = [*connect.ARTIFACTS, "org.apache.kafka:connect-mirror:4.3.1"]
TOPIC, GROUP, RECORDS_PER_ROUND = "events", "readers", 300


def start_mirror_maker(run, clusters):
    settings = {
        "clusters": "a,b",
        "a->b.enabled": "true",
        "b->a.enabled": "true",
        "topics": TOPIC,
        "groups": GROUP,
        "dedicated.mode.enable.internal.rest": "true",
        "listeners": f"http://127.0.0.1:{free_port()}",
        "replication.factor": 1,
        "checkpoints.topic.replication.factor": 1,
        "heartbeats.topic.replication.factor": 1,
        "offset-syncs.topic.replication.factor": 1,
        "offset.lag.max": 0,
        "emit.checkpoints.interval.seconds": 1,
        "sync.group.offsets.enabled": "true",
        "sync.group.offsets.interval.seconds": 1,
        "plugin.discovery": "service_load",
    }
    for alias, broker in clusters.items():
        own = {"bootstrap.servers": broker.address, "consumer.isolation.level": "read_committed"}
        # Small polls give many transactions, so a kill is likely to interrupt one.
        own |= {"consumer.max.poll.records": 25}
        settings |= {f"{alias}.{key}": value for key, value in (connect.WORKER_SETTINGS | own).items()}
    properties = write_properties(run.folder / "mirror-maker.properties", settings)
    jars = maven("mirror-maker", ARTIFACTS)
    return run.start("mirror-maker", java(jars, "org.apache.kafka.connect.mirror.MirrorMaker", properties))


def commit_end_offsets(broker):
    with client.consumer(broker, GROUP) as reader:
        ends = [reader.get_watermark_offsets(each)[1] for each in client.positions(TOPIC, [0] * client.PARTITIONS)]
        reader.commit(offsets=client.positions(TOPIC, ends), asynchronous=False)


def exercise(run):
    a, b = run.start_broker(), run.start_kafka()
    flows = [(a, b, f"a.{TOPIC}"), (b, a, f"b.{TOPIC}")]
    for source in [a, b]:
        client.create_topics(source, TOPIC)
        client.produce_aborted(source, TOPIC)
        commit_end_offsets(source)
    mirror_maker, values = start_mirror_maker(run, {"a": a, "b": b}), []
    for victims in [[], [mirror_maker], [mirror_maker, a.process], []]:
        new_values = client.numbered("event", len(values), len(values) + RECORDS_PER_ROUND)
        values += new_values
        for source in [a, b]:
            client.produce(source, TOPIC, new_values)
        run.kill_and_restart(*victims)
        for _, target, copy in flows:
            client.wait_for_values(run, target, copy, values)
    for source, target, copy in flows:
        copied = client.read(target, copy)
        exactly_once(copied, values, copy)
        check(copied == client.read(source, TOPIC), f"{copy} has another order than its source")
        commit_end_offsets(source)
        # The translation is conservative by design. The first commit translates to offset 1 at most.
        run.wait_for(f"translated offsets of {copy}", lambda: min(client.committed_offsets(target, GROUP, copy)) > 1)
    aborted = sum(client.count_aborted(target, copy) for _, target, copy in flows)
    return f"{len(values)} records exactly once and in order in each direction; {aborted} aborted records"
