"""A Flink job with exactly-once sinks fails during a checkpoint and after one, and then the broker is killed."""

from harness import client
from harness.checks import check, exactly_once
from harness.packages import SLF4J_1_BINDING, compile_java, java, maven

ARTIFACTS = [
    "org.apache.flink:flink-clients:2.2.1",
    "org.apache.flink:flink-connector-base:2.2.1",
    "org.apache.flink:flink-connector-kafka:5.0.0-2.2",
    SLF4J_1_BINDING,
]
# One topic for each of the sink's strategies to name transactions.
OUTPUTS = ["INCREMENTING", "POOLING"]
RECORDS_PER_ROUND = 300


def exercise(run):
    class_path = compile_java("FlinkJob", maven("flink", ARTIFACTS))
    broker = run.start_broker()
    client.create_topics(broker, "input", *OUTPUTS)
    job = run.start("job", java(class_path, f"-Djava.io.tmpdir={run.folder}", "FlinkJob", broker.address))
    values = []
    for event in ["first", "fail-in-checkpoint", "fail-after-checkpoint", "kill-broker-1", "kill-broker-2", "kill-broker-3", "last"]:
        new_values = client.numbered(event, 1, RECORDS_PER_ROUND) + [event]
        values += new_values
        client.produce(broker, "input", new_values)
        if event.startswith("fail"):
            run.wait_for(event, lambda: f"planned failure: {event}" in job.output())
        if event.startswith("kill-broker"):
            client.wait_for_values(run, broker, OUTPUTS[0], [event], "read_uncommitted")
            run.kill_and_restart(broker.process)
        for topic in OUTPUTS:
            client.wait_for_values(run, broker, topic, values)
    ends = [len(values) // client.PARTITIONS] * client.PARTITIONS
    run.wait_for("committed offsets", lambda: client.committed_offsets(broker, "flink", "input"), ends)
    for topic in OUTPUTS:
        exactly_once(client.read(broker, topic), values, topic)
    aborted = [client.count_aborted(broker, topic) for topic in OUTPUTS]
    check(min(aborted) > 0, f"the failed checkpoint left no aborted records: {aborted}")
    return f"{len(values)} records exactly once in each of 2 sinks; {sum(aborted)} aborted records"
