"""Kafka's cleaner works between two runs of the import."""

from harness.checks import equal

from . import comparison
from .admin import results
from .sources import DAY_MS
from .target import Target
from .writers import LibrdkafkaTransactions

# With their `delete.retention.ms`. Only the second one loses a tombstone and a marker that the copy needs.
TOPICS = {"cleaned-in-time": DAY_MS, "cleaned-too-early": 0}
TOMBSTONE_OFFSET = 3
ABORT_OFFSET = 4


def write(writer, key, value):
    for topic in TOPICS:
        writer.write(topic, [{"key": key, "value": value}])


def check_late_compaction(migration):
    """The verification accepts what compaction has removed. The import names the topic that it must copy again."""
    admin = migration.content.admin
    writer = migration.content.writer
    for topic, retention_ms in TOPICS.items():
        admin.create_compacted(topic, retention_ms)
    target = Target(migration.run, "late", [*migration.target.source_arguments, "--topics", "cleaned-.*"])
    producer = LibrdkafkaTransactions(migration.source, "late")
    write(writer, "kept", "old")
    write(writer, "deleted", "old")
    producer.begin()
    write(producer, "aborted", "old")
    target.run_import()
    write(writer, "deleted", None)
    producer.end(commits=False)
    producer.begin()
    write(producer, "committed", "new")
    producer.end(commits=True)

    def remaining_offsets():
        write(writer, "filler", "rolls a segment")
        return [[batch.base_offset for batch in admin.batches(topic) if batch.base_offset <= ABORT_OFFSET] for topic in TOPICS]

    migration.run.wait_for("offsets after compaction", remaining_offsets, [[0, TOMBSTONE_OFFSET, ABORT_OFFSET], [0]])
    target.run_import("--verify", "all", naming=["--recopy cleaned-too-early"])
    target.run_import("--finish", code=1, naming=["cleaned-too-early"])
    target.run_import("--recopy", "cleaned-too-early", "--finish", "--verify", "all")
    copy = target.serve()
    actual, expected = (migration.java.table(broker, "describe") for broker in [copy, migration.source])
    for topic in TOPICS:
        equal(comparison.latest_values(actual, topic), comparison.latest_values(expected, topic), f"latest values of {topic}")
    copy.process.kill()
    results(admin.delete_topics(list(TOPICS)))
