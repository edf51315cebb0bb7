"""Applications stop on Apache Kafka with unread records, and continue on the copy: groups, Kafka Streams with its stores, and Spark."""

import re
import shutil
import time
from collections import Counter

import spark
from harness import client
from harness.checks import check, equal, exactly_once
from harness.packages import compile_java, java, maven
from harness.processes import LIMIT_SECONDS

from . import comparison, sources
from .java_client import JavaClient, libraries
from .target import Target, interrupt

GROUP_PROTOCOLS = ["classic", "consumer"]
COUNT_TOPICS = ["counts-classic", "counts-streams"]


def consume_with_librdkafka(broker, protocol, count):
    deadline = time.monotonic() + LIMIT_SECONDS
    values = []
    with client.consumer(broker, f"librdkafka-{protocol}", {"group.protocol": protocol, "auto.offset.reset": "earliest"}) as member:
        member.subscribe(["input"])
        while len(values) < count:
            check(time.monotonic() < deadline, f"librdkafka-{protocol} has received {len(values)} of {count} records")
            if (message := member.poll(1)) is not None:
                equal(message.error(), None, f"error of librdkafka-{protocol}")
                values.append(message.value().decode())
        member.commit(asynchronous=False)
    return values


class Applications:
    def __init__(self, run):
        self.run = run
        self.java = JavaClient(run)
        self.streams_class_path = compile_java("CountingApplication", libraries())
        self.spark_class_path = compile_java("SparkJob", maven("spark", spark.ARTIFACTS))
        self.input = []

    def feed(self, broker, name):
        """Aborted records come first, so offsets differ from those that a copy by a consumer would give."""
        values = client.numbered(name, 0, 150)
        client.produce_aborted(broker, "input")
        client.produce(broker, "input", values)
        self.input += values

    def run_groups(self, broker, count):
        """Returns the values that each group has received."""
        received = {}
        for protocol in GROUP_PROTOCOLS:
            received[f"java-{protocol}"] = self.java.call(broker, "consume", protocol, "input", count)
            received[f"librdkafka-{protocol}"] = consume_with_librdkafka(broker, protocol, count)
        return received

    def run_streams(self, broker, name):
        """Requires each count once, and returns the number of records that were restored from changelogs."""
        totals = Counter(value[-1] for value in self.input)
        expected = [f"{digit}={count + 1}" for digit, total in totals.items() for count in range(total)]
        stop = self.run.folder / f"{name}.stop"
        process = self.run.start(name, java(self.streams_class_path, "CountingApplication", broker.address, stop))
        self.run.wait_for(f"output of {name}", lambda: all(len(client.read(broker, topic)) >= len(expected) for topic in COUNT_TOPICS))
        stop.touch()
        equal(process.wait(), 0, f"exit code of {name}")
        for topic in COUNT_TOPICS:
            exactly_once(client.read(broker, topic), expected, f"{topic} of {name}")
        return sum(map(int, re.findall(r"^restored (\d+) records", process.output(), re.M)))

    def run_spark(self, broker, name):
        self.run.complete(name, java(self.spark_class_path, *spark.OPENS, "SparkJob", broker.address), {"SPARK_LOCAL_IP": "127.0.0.1"})
        exactly_once(client.read(broker, "output"), self.input, f"output of {name}")


def move(run, java_client, source, target):
    """Finishes the import, compares, and ends the source. Returns the broker of the copy."""
    java_client.wait_for_idle_groups(source)
    target.run_import("--finish")
    facts = comparison.collect(run, java_client, source)
    comparison.check_raised_epochs(facts)
    source.process.kill()
    copy = target.serve()
    comparison.check_copy(facts, comparison.collect(run, java_client, copy), "the copy")
    return copy


def exercise(run):
    applications = Applications(run)
    source = run.start_kafka(sources.SETTINGS)
    client.create_topics(source, "input", "output", *COUNT_TOPICS)
    sources.restart(run, source)
    target = Target(run, "copy", [source.address])
    follower = target.start_import("--follow")
    applications.feed(source, "processed")
    # The groups stop inside a batch.
    consumed = 77
    before = applications.run_groups(source, consumed)
    applications.run_streams(source, "streams-on-kafka")
    applications.run_spark(source, "spark-on-kafka")
    interrupt(follower)
    applications.feed(source, "unread")

    copy = move(run, applications.java, source, target)
    applications.feed(copy, "new")
    total = len(applications.input)
    for group, values in applications.run_groups(copy, total - consumed).items():
        exactly_once(before[group] + values, applications.input, f"records of {group}")
    applications.run_spark(copy, "spark-on-ottla")
    equal(applications.run_streams(copy, "streams-on-ottla"), 0, "records that Streams restored in spite of its local state")

    # The control: a restoration is noticed, and the imported changelogs give the same counts.
    shutil.rmtree(run.folder / "state")
    applications.feed(copy, "last")
    restored = applications.run_streams(copy, "streams-without-state")
    equal(restored, total * len(COUNT_TOPICS), "records that Streams restored without its local state")
    return f"{total} records once in {len(before)} groups, Spark and Streams, which restored nothing ({restored} records without its state)"
