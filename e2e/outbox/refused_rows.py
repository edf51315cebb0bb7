"""A refused row blocks its whole transaction, and nothing before it."""

import random
import time

from processes import memory_mib, wait_until
from world import INSERT, TOPIC, rows


def rows_that_must_be_skipped(world):
    world.settings["ottla.memory.limit.bytes"] = "256MiB"
    world.create_schema()
    world.db.sql("ALTER TABLE outbox ALTER aggregatetype DROP NOT NULL, ALTER payload TYPE text")
    world.outbox["topic"] = "{}"
    world.start()
    assert "no transaction blocks" in world.ottla("outbox", "skip", "shop", fails=True)
    refused = [
        ("E'<b>\\x1b[31m\\n', 'k', '0'", "only letters"),
        ("'__consumer_offsets', 'k', '0'", "is internal"),
        ("NULL, 'k', '0'", "route column is null"),
        ("'order', 'k', repeat('x', 300000000)", "socket.request.max.bytes"),
    ]
    world.kill()
    for number, (values, _) in enumerate(refused):
        world.db.sql(rows(number, number))
        world.db.sql(f"{rows(99, 99)}; {INSERT} VALUES ({values})")
    world.db.sql(rows(4, 4))
    world.start(state=None)
    for number, (_, reason) in enumerate(refused):
        world.await_state("blocked", reason)
        world.expect(range(number + 1), "order")
        shown = world.ottla("outbox", "describe")
        assert world.db.value(f"SELECT id::text FROM outbox WHERE seq = {3 * number + 3}") in shown
        assert "\x1b" not in shown and "<b>" not in world.nodes[0].get("/outboxes")
        world.ottla("outbox", "skip", "shop")
    world.expect(range(5), "order")
    world.db.await_true("SELECT count(*) = 8 FROM outbox")
    assert memory_mib(world.nodes[0].process) < 256
    assert "outbox action requested" in next(world.folder.glob("broker-*.log")).read_text()


def causes_that_can_be_fixed(world):
    noise = random.Random(1).randbytes(2000).hex()
    world.settings["auto.create.topics.enable"] = "false"
    world.begin()
    world.db.sql(f"{INSERT} VALUES ('order', NULL, to_jsonb(%s::text))", [noise])
    world.await_state("blocked", "auto.create.topics.enable")
    assert world.nodes[0].metric('ottla_outbox_state{outbox="shop",state="blocked"}') == 1
    steps = [
        ("max.message.bytes", "1000", "9000", "max.message.bytes is 1000"),
        ("cleanup.policy", "compact", "delete", "has no key"),
        ("confluent.value.schema.validation", "true", "false", "schema"),
    ]
    world.ottla("topic", "create", TOPIC, "-ccompression.type=zstd", *(f"-c{key}={wrong}" for key, wrong, *_ in steps))
    for key, _, right, reason in steps:
        world.await_state("blocked", reason)
        world.ottla("topic", "alter", TOPIC, f"-c{key}={right}")
    # These need several batches in one partition.
    world.db.sql(rows(1, 1000))
    world.expect([noise, *range(1, 1001)])
    assert "outbox-stopped" not in world.findings()


def acls(world):
    world.settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    world.settings["ottla.http.anonymous.read"] = "true"
    world.create_schema()
    world.start(state=None)
    world.db.sql(f"{rows(1, 1)}; SELECT ottla.advance_offset('g', '{TOPIC}', 0, 0)")
    for operation in ["write", "create"]:
        reason = f"user:outbox-shop lacks the {operation} permission on the topic"
        wait_until(lambda reason=reason: reason in world.ottla("outbox", "describe").lower(), reason)
        world.ottla("acl", "add", "--principal=User:outbox-shop", f"--operation={operation}", f"--topic={TOPIC}")
    world.expect([1])
    for offset, (kind, name) in enumerate([("group", "g"), ("topic", TOPIC)]):
        assert f"lacks the read permission on the {kind}" in world.await_finding("outbox-ignored-change").lower()
        assert world.committed("g", TOPIC) < 0
        world.ottla("acl", "add", "--principal=User:outbox-shop", "--operation=read", f"--{kind}={name}")
        world.db.sql(f"SELECT ottla.advance_offset('g', '{TOPIC}', 0, {offset + 1}); {rows(offset + 2, offset + 2)}")
        world.expect(range(1, offset + 3))
    assert world.committed("g", TOPIC) == 2
    world.ottla("acl", "add", "--principal=User:ANONYMOUS", "--operation=describe", "--cluster")
    world.kill()
    del world.settings["super.users"]
    world.start(state=None)
    assert "Alter permission" in world.ottla("outbox", "delete", "shop", fails=True)


def last_row_of_a_large_transaction(world):
    """What was already appended is aborted, and is not appended again while the relay waits."""
    world.begin()
    world.db.sql(f"{rows(1, 60_000)}; {INSERT} VALUES ('no good', 'k', '0')")
    world.await_state("blocked")
    offsets = world.ottla("topic", "offsets", TOPIC)
    time.sleep(3)
    assert world.ottla("topic", "offsets", TOPIC) == offsets
    assert list(world.read(**{"isolation.level": "read_uncommitted"})) and not list(world.read())
    world.ottla("outbox", "skip", "shop")
    world.db.sql(rows(0, 0))
    world.expect([0])


def too_many_ids_for_the_memory(world):
    world.settings["ottla.memory.limit.bytes"] = "128MiB"
    world.db.sql("CREATE TABLE outbox (id text PRIMARY KEY, aggregatetype text, aggregateid text, payload jsonb)")
    world.begin()
    world.db.sql("INSERT INTO outbox SELECT lpad(n::text, 1000), 'order', 'k', to_jsonb(n) FROM generate_series(1, 40000) n")
    world.await_state("blocked", "ottla.memory.limit.bytes")
    world.ottla("topic", "create", "other")
    world.kill()
    world.settings = {}
    world.start(state=None)
    world.expect(range(1, 40_001))


def refused_in_a_recovery(world):
    world.create_schema()
    world.db.sql(rows(1, 1))
    world.db.sql(f"{rows(2, 2)}; {INSERT} VALUES ('no good', 'k', '3')")
    world.start("blocked", "correct or delete the row")
    world.expect([1])
    assert "cannot skip" in world.ottla("outbox", "skip", "shop", fails=True)
    world.db.sql("UPDATE outbox SET aggregatetype = 'order'")
    world.expect([1, 2, 3])


def size_counts_after_compression(world):
    world.begin()
    for codec in ["zstd", "producer", "uncompressed"]:
        world.ottla("topic", "create", f"outbox.event.{codec}", f"-ccompression.type={codec}")
        world.db.sql(f"{INSERT} VALUES ('{codec}', 'k', '1'), ('{codec}', 'k', to_jsonb(repeat('x', 1500000))), ('{codec}', 'k', '2')")
    for codec in ["zstd", "producer"]:
        world.expect([1, "x" * 1_500_000, 2], f"outbox.event.{codec}")
    world.await_state("blocked", "max.message.bytes")
