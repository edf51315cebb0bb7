"""Imports three brokers into a bucket. While the import follows, a leader is killed and partitions move to other brokers."""

from . import sources
from .migration import Migration
from .target import Target


def move_partitions(migration):
    """Gives each partition of three topics to the next node, while records arrive."""
    def leaders():
        found = migration.content.admin.leaders().items()
        return {(topic, partition): node and node.id for (topic, partition), node in found if topic in ["ledger", "bulk", "jobs"]}

    migration.run.wait_for("all partitions have leaders", lambda: all(leaders().values()))
    wanted = {place: node % 3 + 1 for place, node in leaders().items()}
    for place, node in wanted.items():
        migration.java.call(migration.source, "move", *place, node)
    migration.content.write_bulk("moving")
    migration.run.wait_for("the leaders", leaders, wanted)


def exercise(run):
    brokers = sources.start_three(run)
    target = Target(run, "copy", [brokers[0].address])
    target.use_bucket()
    migration = Migration(run, brokers[0], target)
    migration.content.create(replicas=3)
    migration.kill_imports()
    migration.follow([lambda: sources.restart(run, brokers[2]), *[lambda: move_partitions(migration)] * 2])
    migration.overtake()
    migration.stop_clients()
    return migration.finish()
