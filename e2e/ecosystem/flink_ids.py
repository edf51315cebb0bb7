"""Flink's default exactly-once sink goes through 200,000 transactional ids on a broker with 1 GiB.

Flink itself uses the first ones, and is killed. Imitated subtasks of the same job use the rest, so Flink's ids are the
oldest that the broker has when Flink resumes from its last checkpoint.
"""

from pathlib import Path

from confluent_kafka.admin import AdminClient, NewTopic
from flink import ARTIFACTS
from harness import client, imitated_sink
from harness.checks import check, exactly_once
from harness.packages import compile_java, java, maven
from harness.processes import LIMIT_SECONDS
from harness.run import Broker, Run

ALL_IDS = 200_000
FLINK_SUBTASKS = 3
FLINK_CHECKPOINTS = 1000
IMITATED_SUBTASKS = 50
WIDE_PARTITIONS = 12
# The second value is Flink's default timeout for transactions.
SETTINGS = {"ottla.memory.limit.bytes": 1 << 30, "transaction.max.timeout.ms": 3_600_000}


def last_checkpoint(folder: Path) -> tuple[int, Path]:
    complete = [metadata.parent for metadata in folder.glob("*/chk-*/_metadata")]
    return max(((int(path.name.removeprefix("chk-")), path) for path in complete), default=(0, folder))


def create_topic(broker: Broker, name: str, partitions: int) -> None:
    admin = AdminClient(client.settings(broker))
    admin.create_topics([NewTopic(name, partitions, 1)])[name].result()


def check_other_applications(run: Run, broker: Broker) -> None:
    create_topic(broker, "large", 10_000)
    client.create_topics(broker, "other")
    for protocol in ["classic", "consumer"]:
        client.join(run, broker, protocol, "other")
    producer = client.begin_transaction(broker)
    client.send(producer, "other", ["transactional"])
    producer.commit_transaction(LIMIT_SECONDS)
    client.produce(broker, "other", ["idempotent"])
    exactly_once(client.read(broker, "other"), ["transactional", "idempotent"], "other")


def exercise(run: Run) -> str:
    class_path = compile_java("FlinkCopy", maven("flink", ARTIFACTS))
    broker = run.start_broker(SETTINGS)
    client.create_topics(broker, "input", "output")
    create_topic(broker, "wide", WIDE_PARTITIONS)
    checkpoints = run.folder / "checkpoints"
    command = java(class_path, f"-Djava.io.tmpdir={run.folder}", "FlinkCopy", broker.address, checkpoints.as_uri())
    job = run.start("job", command)
    values: list[str] = []

    def feed() -> int:
        """Gives each subtask new records, and returns the number of the last checkpoint."""
        new_values = client.numbered("value", len(values), len(values) + 30)
        client.produce(broker, "input", new_values)
        values.extend(new_values)
        return last_checkpoint(checkpoints)[0]

    for goal in range(100, FLINK_CHECKPOINTS + 1, 100):
        run.wait_for(f"checkpoint {goal}", lambda goal=goal: feed() >= goal)
    job.kill()
    number, checkpoint = last_checkpoint(checkpoints)
    flink_ids = FLINK_SUBTASKS * number

    prefixes = [f"billing-{100 + subtask}" for subtask in range(IMITATED_SUBTASKS)]
    rounds = -(-(ALL_IDS - flink_ids) // IMITATED_SUBTASKS)
    imitated_sink.run_checkpoints(broker.port, prefixes, rounds, "wide", WIDE_PARTITIONS)
    check_other_applications(run, broker)

    run.kill_and_restart(broker.process)
    resumed = run.start("resumed-job", [*command, checkpoint.as_uri()])
    feed()
    client.wait_for_values(run, broker, "output", values)
    exactly_once(client.read(broker, "output"), values, "output")
    check("Unable to commit" not in resumed.output(), "Flink could not commit the transactions of its checkpoint")
    return f"{flink_ids} ids of Flink and {rounds * IMITATED_SUBTASKS} imitated ones; {len(values)} records exactly once"
