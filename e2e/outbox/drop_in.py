"""Compares Ottla's records with Debezium's, and follows the steps of docs/guide/outbox-debezium.md."""

import sys

import cases
import debezium
from processes import PATIENCE, wait_until
from world import rows

# The types of the key and the value, and rows for them.
TABLES = [
    ("text", "jsonb", [("42", '{"b": 1.50, "a": "é", "c": null}'), ('"\\/\x01\x1f\x7f\b\t\n\f\r日😀', '"😀"'), ("", None), (None, "0")]),
    ("varchar(9) NOT NULL", "json NOT NULL", [("42", '{"b": 1,"a":"é"}')]),
    ("uuid NOT NULL", "text", [("A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "text"), ("00000000-0000-0000-0000-000000000001", "")]),
    ("bigint", "bytea", [("-9007199254740993", "\\x00ff41"), ("7", None)]),
    ("integer NOT NULL", "text NOT NULL", [("42", "null")]),
]
FORMATS = ["raw", "json", "json-with-schema"]


def converters(name, value_type):
    if name == "raw":
        return {"value.converter": "io.debezium.converters.BinaryDataConverter"} if value_type == "bytea" else {}
    settings = {"converter": debezium.JSON, "converter.schemas.enable": str(name != "json").lower()}
    return {f"{side}.{key}": value for side in ["key", "value"] for key, value in settings.items()}


def described(record):
    headers = [header for header in record.headers() if not header[0].startswith("__debezium")]
    return headers, record.key(), record.value(), record.key() is not None and record.partition()


def same_bytes(world):
    world.db.set(max_wal_senders=60, max_replication_slots=40, max_connections=200)
    world.db.stop()
    world.db.start()
    world.db.sql("CREATE PUBLICATION ottla_shop FOR ALL TABLES; GRANT pg_read_all_data TO ottla")
    connectors = {}
    for number, (key, value, _) in enumerate(TABLES):
        columns = f"aggregateid {key}, payload {value}, type text, aggregatetype text NOT NULL, id uuid PRIMARY KEY"
        world.db.sql(f"CREATE TABLE t{number} ({columns})")
        for name in FORMATS:
            pair = f"t{number}-{name}"
            own = {"table": f"t{number}", "publication": "ottla_shop", "topic": f"ottla.{pair}.{{}}", "headers": "type:eventType"}
            own |= {"key.format": name, "value.format": name, "delete": "false"}
            world.settings |= {f"ottla.outbox.{pair}.{setting}": text for setting, text in (world.outbox | own).items()}
            connectors[pair] = converters(name, value) | {
                "table.include.list": f"public.t{number}",
                "message.prefix.exclude.list": "ottla",
                "transforms.outbox.route.topic.replacement": f"debezium.{pair}.${{routedByValue}}",
                "transforms.outbox.table.fields.additional.placement": "type:header:eventType",
            }
    world.outbox = {}
    world.settings["num.partitions"] = 6
    world.start(state=None)
    debezium.start(world, *connectors.values())
    debezium.await_streaming(world, len(connectors))
    differences = []
    for number, (_, _, values) in enumerate(TABLES):
        for key, value in values:
            world.db.sql(f"INSERT INTO t{number} VALUES (%s, %s, %s, 'order', gen_random_uuid())", [key, value, value and "Created"])
        for name in FORMATS:
            topics = [f"{side}.t{number}-{name}.order" for side in ["ottla", "debezium"]]
            sides = [sorted(map(described, world.records(len(values), topic))) for topic in topics]
            differences += [f"{name}:\n{ours}\n{theirs}" for ours, theirs in zip(*sides, strict=True) if ours != theirs]
    assert not differences, "\n".join(differences)


def switch_over_and_back(world):
    def await_numbers(last):
        return wait_until(lambda: last in (seen := [int(record.value()) for record in world.read()]) and seen, f"{last} arrives")

    world.create_schema()
    outbox, world.outbox = world.outbox | {"slot": "debezium0"}, {}
    world.start(state=None)
    worker = debezium.start(world, {"snapshot.mode": "no_data"})
    debezium.await_streaming(world)
    world.db.sql(rows(1, 1))
    world.db.sql(rows(2, 2))
    world.expect([1, 2])
    world.kill()
    world.outbox = outbox
    world.start("stopped", "--from slot")
    assert "in use" in world.ottla("outbox", "resume", "shop", "--from=slot", fails=True)
    worker.terminate()
    worker.wait(PATIENCE)
    world.db.sql(rows(3, 3))
    assert "repeated" in world.ottla("outbox", "resume", "shop", "--from=slot")
    after_switch = await_numbers(3)
    assert after_switch in ([1, 2, 3], [1, 2, 2, 3], [1, 2, 1, 2, 3]) and not world.status()["can_recover"], after_switch

    world.ottla("outbox", "pause", "shop")
    world.db.sql(rows(4, 4))
    world.ottla("outbox", "delete", "shop", "--keep-slot")
    (world.folder / "connect.offsets").unlink()
    debezium.start(world, {"snapshot.mode": "no_data"})
    assert await_numbers(4) == [*after_switch, 4]


cases.main([sys.modules[__name__]])
