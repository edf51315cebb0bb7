"""Tombstones, and rows that are encoded with the schema registry."""

import json

from world import INSERT

SCHEMAS = {
    "avsc": json.dumps({"type": "record", "name": "Order", "fields": [{"name": "total", "type": "long"}]}),
    "proto": 'syntax = "proto3"; message Order { int32 total = 1; }',
    "json": json.dumps({"type": "object", "properties": {"total": {"type": "integer"}}}),
}
PAYLOADS = {"avsc": b"\x32", "proto": b"\x00\x08\x19", "json": b'{"total":25}'}


def tombstones_in_the_json_formats(world):
    world.outbox |= {"value.format": "json-with-schema", "tombstones": "true"}
    world.create_schema()
    world.db.sql("ALTER TABLE outbox ALTER payload TYPE text")
    world.start()
    world.db.sql(f"{INSERT} VALUES ('order', 'k', NULL), ('order', 'k', ''), ('order', 'k', 'null')")
    assert [record.value() and json.loads(record.value())["payload"] for record in world.records(3)] == [None, None, "null"]


def registry_encodes_the_payload(world):
    def register(subject, ending, text):
        (world.folder / f"schema.{ending}").write_text(text)
        kind = {"avsc": "avro", "proto": "protobuf", "json": "json"}[ending]
        registry = f"--registry=http://127.0.0.1:{world.nodes[0].registry_port}"
        world.ottla("schema", "register", subject, world.folder / f"schema.{ending}", f"--type={kind}", registry)

    world.outbox |= {"key.format": "registry", "value.format": "registry"}
    world.begin()
    for ending, text in SCHEMAS.items():
        topic = f"outbox.event.{ending}"
        world.ottla("topic", "create", topic, "-cconfluent.value.schema.validation=true")
        register(f"{topic}-key", "avsc", '"string"')
        world.db.sql(f"""{INSERT} VALUES ('{ending}', 'k', '{{"total": 25}}'), ('{ending}', 'k', NULL)""")
        world.await_state("blocked", f"{topic}-value")
        register(f"{topic}-value", ending, text)
        order, tombstone = world.records(2, topic)
        assert (order.key()[5:], order.value()[5:].replace(b" ", b""), tombstone.value()) == (b"\x02k", PAYLOADS[ending], None)
    for ending in SCHEMAS:
        world.db.sql(f"""{INSERT} VALUES ('{ending}', 'k', '{{"total": "many"}}')""")
        reason = world.await_state("blocked", f"does not match outbox.event.{ending}-value:1")["reason"]
        assert "total" in reason, reason
        world.ottla("outbox", "skip", "shop")
