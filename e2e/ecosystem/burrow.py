"""Burrow reads `__consumer_offsets`. It must decode the offsets that OffsetFetch shows.

Debian's Burrow 1.2.1 asks for end offsets with ListOffsets 0, which Kafka 4.0 removed. Without them its HTTP API shows
no groups, so this check reads what Burrow decoded from its debug log.
"""

import json
import socket

from harness import client
from harness.checks import equal
from harness.packages import debian, java, maven
from harness.processes import free_port

ZOOKEEPER = [
    "org.apache.zookeeper:zookeeper:3.9.6",
    "io.dropwizard.metrics:metrics-core:4.1.12.1",
    "org.xerial.snappy:snappy-java:1.1.10.7",
]
TOPIC = "orders"


def start_burrow(run, broker):
    """Burrow does not start without ZooKeeper."""
    program, jars = debian("burrow") / "usr/bin/Burrow", maven("zookeeper", ZOOKEEPER)
    zookeeper_port = free_port()
    server = "org.apache.zookeeper.server.ZooKeeperServerMain"
    run.start("zookeeper", java(jars, "-Dzookeeper.admin.enableServer=false", server, zookeeper_port, "zookeeper"))
    run.wait_for("ZooKeeper serves", lambda: zookeeper_serves(zookeeper_port))
    kafka = {"class-name": "kafka", "servers": [broker.address], "client-profile": "ecosystem"}
    configuration = {
        "zookeeper": {"servers": [f"127.0.0.1:{zookeeper_port}"], "timeout": 60},
        "client-profile": {"ecosystem": {"kafka-version": "2.1.0"}},
        "cluster": {"local": kafka},
        "consumer": {"local": kafka | {"cluster": "local"}},
        "storage": {"default": {"class-name": "inmemory", "workers": 1}},
        "httpserver": {"default": {"address": "127.0.0.1:0"}},
        "logging": {"level": "debug"},
    }
    (run.folder / "burrow.json").write_text(json.dumps(configuration))
    return run.start("burrow", [program, "--config-dir", run.folder])


def zookeeper_serves(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
            connection.sendall(b"srvr")
            return b"Mode: standalone" in connection.makefile("rb").read()
    except OSError:
        return False


def decoded_offsets(burrow, group):
    """Returns the last offset that Burrow decoded for each partition."""
    complete_lines = burrow.output().split("\n")[:-1]
    entries = [json.loads(line) for line in complete_lines if '"msg":"consumer offset"' in line]
    offsets = {(entry["group"], entry["topic"], entry["partition"]): entry["offset"] for entry in entries}
    return [offsets.get((group, TOPIC, partition)) for partition in range(client.PARTITIONS)]


def expect_offsets(run, broker, burrow, group, offsets):
    equal(client.committed_offsets(broker, group, TOPIC), offsets, f"OffsetFetch of {group}")
    run.wait_for(f"Burrow's offsets of {group}", lambda: decoded_offsets(burrow, group), offsets)


def commit_in_transaction(broker, member, offsets):
    producer = client.begin_transaction(broker)
    producer.send_offsets_to_transaction(client.positions(TOPIC, offsets), member.consumer_group_metadata())
    producer.commit_transaction()


def exercise(run):
    broker = run.start_broker()
    client.create_topics(broker, TOPIC)
    client.produce(broker, TOPIC, client.numbered("order", 0, 300))
    with client.consumer(broker, "early") as early:
        early.commit(offsets=client.positions(TOPIC, [1, 2, 3]), asynchronous=False)
    burrow = start_burrow(run, broker)
    expect_offsets(run, broker, burrow, "early", [1, 2, 3])
    for protocol in ["classic", "consumer"]:
        member = client.join(run, broker, protocol, TOPIC)
        member.commit(offsets=client.positions(TOPIC, [10, 20, 30]), asynchronous=False)
        expect_offsets(run, broker, burrow, protocol, [10, 20, 30])
        commit_in_transaction(broker, member, [40, 50, 100])
        expect_offsets(run, broker, burrow, protocol, [40, 50, 100])
    return "decoded the plain and transactional commits of 3 groups"
