"""A distributed Kafka Connect worker copies a file to a topic exactly once while it and the broker are killed."""

from harness import client
from harness.checks import exactly_once
from harness.packages import SLF4J_1_BINDING, java, maven
from harness.processes import free_port, http_json, write_properties

ARTIFACTS = [f"org.apache.kafka:connect-{part}:4.3.1" for part in ["runtime", "file", "json"]] + [SLF4J_1_BINDING]
WORKER_SETTINGS = {
    "exactly.once.source.support": "enabled",
    "plugin.discovery": "service_load",
    "scheduled.rebalance.max.delay.ms": 0,
    "config.storage.replication.factor": 1,
    "offset.storage.replication.factor": 1,
    "status.storage.replication.factor": 1,
    "offset.storage.partitions": 3,
}
TOPIC, LINES_PER_ROUND = "lines", 500


def start_worker(run, broker, port):
    settings = {
        "bootstrap.servers": broker.address,
        "listeners": f"http://127.0.0.1:{port}",
        "group.id": "workers",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "config.storage.topic": "connect-configs",
        "offset.storage.topic": "connect-offsets",
        "status.storage.topic": "connect-status",
        "offset.flush.interval.ms": 1000,
        "producer.transaction.timeout.ms": 600_000,
        "consumer.isolation.level": "read_committed",
    }
    properties = write_properties(run.folder / "worker.properties", WORKER_SETTINGS | settings)
    jars = maven("connect", ARTIFACTS)
    return run.start("worker", java(jars, "org.apache.kafka.connect.cli.ConnectDistributed", properties))


def create_connector(run, port, name, settings):
    path, body = f"/connectors/{name}/config", settings | {"connector.class": name}
    run.wait_for(f"the worker accepts {name}", lambda: http_json(port, path, put=body) is not None)


def exercise(run):
    broker, port = run.start_broker(), free_port()
    client.create_topics(broker, TOPIC)
    source, sink = run.folder / "source.txt", run.folder / "sink.txt"
    source.touch()
    sink.touch()
    worker = start_worker(run, broker, port)
    create_connector(run, port, "FileStreamSource", {
        "file": str(source),
        "topic": TOPIC,
        "exactly.once.support": "required",
        # A long transaction is usually open when a process is killed.
        "transaction.boundary": "interval",
        "transaction.boundary.interval.ms": "5000",
    })
    lines = []
    for victims in [[], [worker], [broker.process], [broker.process, worker], []]:
        new_lines = client.numbered("line", len(lines), len(lines) + LINES_PER_ROUND)
        lines += new_lines
        with source.open("a") as file:
            file.write("\n".join(new_lines) + "\n")
        client.wait_for_values(run, broker, TOPIC, new_lines[:1], "read_uncommitted")
        run.kill_and_restart(*victims)
        client.wait_for_values(run, broker, TOPIC, lines)
    exactly_once(client.read(broker, TOPIC), lines, "committed lines")
    create_connector(run, port, "FileStreamSink", {"file": str(sink), "topics": TOPIC})
    run.wait_for("lines that differ in the sink", lambda: len(set(lines) ^ set(sink.read_text().split())), 0)
    return f"{len(lines)} lines exactly once; {client.count_aborted(broker, TOPIC)} aborted records"
