"""An operator changes the broker under a projection that keeps its positions in the database."""

import contextlib
import json
import signal
import sys
import time

import psycopg
from confluent_kafka import ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from postgres import PASSWORD
from processes import PATIENCE, ROOT, wait_until
from world import TOPIC, Node, rows

INPUT = "invoices"
APPLIED = "SELECT coalesce(array_agg(value ORDER BY value), '{}') FROM applied"


def begin(world, topic=INPUT):
    world.begin()
    world.ottla("topic", "create", topic)
    world.db.sql("CREATE TABLE applied (value int)")


def produce(world, values, topic=INPUT):
    producer = Producer({"bootstrap.servers": world.bootstrap})
    for value in values:
        producer.produce(topic, str(value))
    assert producer.flush(PATIENCE) == 0


def start(world, service):
    command = [sys.executable, ROOT / "e2e/outbox/chain_services.py", service, world.bootstrap, world.db.url()]
    return world.spawn(service, command, env={"PGPASSWORD": PASSWORD})


def stop(process):
    process.terminate()
    process.wait(PATIENCE)


def expect_applied(world, values):
    wait_until(lambda: len(world.db.value(APPLIED)) >= len(values), lambda: f"{values} are applied: {world.db.value(APPLIED)}")
    assert world.db.value(APPLIED) == list(values), world.db.value(APPLIED)


def apply_first(world, values):
    """Returns the running projection, once the broker knows its position."""
    produce(world, values)
    projection = start(world, "projection")
    expect_applied(world, values)
    wait_until(lambda: world.committed("projection", INPUT) == len(values), "the offset is committed")
    return projection


def stored(database):
    return database.sql("SELECT next_offset FROM ottla.offsets")


def rebuild_a_projection(world):
    begin(world)
    projection = apply_first(world, range(5))
    described = json.loads(world.ottla("group", "describe", "projection", "-ojson"))
    assert [row["offset"] for row in described["database_offsets"]] == [5]
    assert "The database has applied" in world.ottla("group", "describe", "projection")
    for command in [
        ["group", "reset", "projection", "--all-topics", "--to=beginning"],
        ["group", "delete-offsets", "projection", f"--topic={INPUT}"],
        ["group", "delete", "projection"],
    ]:
        stop(projection)
        world.db.sql("TRUNCATE applied")
        world.ottla(*command)
        projection = start(world, "projection")
        expect_applied(world, range(5))
        wait_until(lambda: world.committed("projection", INPUT) == 5, "the offset is committed")


def reset_through_the_kafka_api(world):
    def reset(offset):
        request = ConsumerGroupTopicPartitions("projection", [TopicPartition(INPUT, 0, offset)])
        try:
            return admin.alter_consumer_group_offsets([request])["projection"].result(PATIENCE).topic_partitions[0].error
        except KafkaException as refusal:
            return refusal.args[0]

    begin(world)
    admin = AdminClient({"bootstrap.servers": world.bootstrap})
    projection = apply_first(world, range(5))
    assert reset(1).code() == KafkaError.UNKNOWN_MEMBER_ID and stored(world.db) == [(5,)]
    stop(projection)
    assert reset(3) is None and stored(world.db) == [(3,)]

    world.db.sql("REVOKE UPDATE ON ottla.offsets FROM ottla")
    assert reset(2).code() == KafkaError.POLICY_VIOLATION
    assert "ottla outbox sql" in world.ottla("group", "reset", "projection", "--all-topics", "--to=0", fails=True)
    world.create_schema()
    world.ottla("outbox", "pause", "shop")
    assert "must be streaming" in world.ottla("group", "delete", "projection", fails=True)
    assert stored(world.db) == [(3,)] and world.committed("projection", INPUT) == 3


def idle_group_is_linked_at_the_start(world):
    """The broker has never seen its position, as after an upgrade or an import."""
    world.create_schema()
    outbox, world.outbox = world.outbox, {}
    world.start(state=None)
    produce(world, range(5))
    world.ottla("group", "reset", "projection", "--create", f"--topic={INPUT}", "--to=5")
    world.db.sql(f"SELECT ottla.advance_offset('projection', '{INPUT}', 0, 5)")
    world.kill()
    world.outbox = outbox | {"start": "now"}
    world.start()
    wait_until(lambda: "database_offsets" in world.ottla("group", "describe", "projection", "-ojson"), "the group is linked")
    world.ottla("group", "reset", "projection", "--all-topics", "--to=2")
    assert stored(world.db) == [(2,)]


def recreated_topic(world):
    begin(world)
    projection = apply_first(world, range(5))
    world.ottla("outbox", "pause", "shop")
    world.ottla("topic", "delete", INPUT)
    world.ottla("topic", "create", INPUT)
    produce(world, range(5, 15))
    assert "must be streaming" in world.await_finding("outbox-input-withheld")
    stop(projection)
    start(world, "projection")
    time.sleep(5)
    expect_applied(world, range(5))
    world.ottla("outbox", "resume", "shop")
    expect_applied(world, range(15))


def restored_backup(world):
    """The projection keeps running, and new records take the offsets of the lost ones."""
    begin(world)
    apply_first(world, range(5))
    world.offline("backup", *world.storage, f"{world.folder}/backup")
    produce(world, range(5, 8))
    expect_applied(world, range(8))
    world.kill()
    world.offline("restore", f"{world.folder}/backup", f"{world.folder}/restored", "--promote")
    world.storage = [f"--data={world.folder}/restored"]
    world.start(state=None)
    produce(world, range(8, 14))
    wait_until(lambda: "is 8, but the partition ended at 5" in world.findings().get("outbox-input-withheld", ""), "it is reported")
    assert "outbox repair" in world.ottla("group", "describe", "projection")
    lost = [{"group": "projection", "topic": INPUT, "partition": 0, "previous": 8, "offset": 5}]
    assert json.loads(world.ottla("outbox", "repair", "shop", "--dry-run", "-ojson")) == lost
    time.sleep(5)
    expect_applied(world, range(8))
    if world.status()["state"] == "stopped":
        world.ottla("outbox", "resume", "shop", "--from=table")
    assert json.loads(world.ottla("outbox", "repair", "shop", "-ojson")) == lost
    expect_applied(world, range(14))
    wait_until(lambda: "outbox-input-withheld" not in world.findings(), "the finding ends")


def database_has_lost_positions(world):
    begin(world)
    world.pair.build_standby(is_synchronous=False)
    projection = apply_first(world, range(5))
    world.pair.standby.await_true("SELECT count(*) = 5 FROM applied")
    world.pair.standby.kill()
    produce(world, range(5, 10))
    wait_until(lambda: world.committed("projection", INPUT) == 10, "the offset is committed")
    stop(projection)
    world.db.kill()
    world.pair.standby.start()
    world.pair.promote()
    world.await_state("stopped", "has lost commits")
    with contextlib.suppress(psycopg.errors.RaiseException):
        world.db.sql(f"SELECT ottla.advance_offset('projection', '{INPUT}', 0, 15, continued_from => 10)")
    assert stored(world.db) == [(5,)]
    produce(world, range(10, 15))
    start(world, "projection")
    time.sleep(5)
    world.ottla("outbox", "resume", "shop", "--from=table")
    expect_applied(world, range(15))


def archive_comes_first(world):
    world.use_archive()
    begin(world)
    apply_first(world, range(5))
    world.store.send_signal(signal.SIGSTOP)
    produce(world, [5])
    produce(world, [1], "other")
    world.expect([1], "other")
    time.sleep(3)
    expect_applied(world, range(5))
    world.store.send_signal(signal.SIGCONT)
    expect_applied(world, range(6))


def move_to_another_broker(world):
    """The import refuses a relay that is running, and the next relay repeats nothing."""

    def finish(fails):
        return world.offline("import", "kafka", world.bootstrap, f"--data={world.folder}/copy", "--finish", fails=fails)

    world.begin()
    world.db.sql(rows(1, 2))
    world.expect([1, 2])
    assert "ottla outbox pause shop" in finish(fails=True)
    world.db.sql(rows(3, 3))
    world.ottla("outbox", "pause", "shop")
    world.db.sql(rows(4, 4))
    world.kill()
    world.start("paused")
    assert len(list(world.read(TOPIC))) < 4 and world.status()["lag_ms"] > 0
    finish(fails=False)
    world.kill()
    world.nodes = [Node(world)]
    world.storage = [f"--data={world.folder}/copy"]
    world.start("stopped", "has no position for it")
    world.ottla("outbox", "resume", "shop", "--from=slot")
    world.expect([1, 2, 3, 4])
