"""An outbox that a file declares, and one whose consumers move to another cluster."""

import contextlib
import json

import psycopg
from positions import INPUT, begin, expect_applied, produce, start, stop, stored
from postgres import PASSWORD
from world import Node, World, rows


def declared_in_a_file(world: World) -> None:
    world.create_schema()
    entry = {"name": "shop", "url": world.outbox["url"], "password_env": "RELAY_PASSWORD", "config": {"delete": "true"}}
    file = world.folder / "shop.yaml"
    file.write_text(json.dumps({"outboxes": [entry]}))
    world.outbox = {}
    world.environment["RELAY_PASSWORD"] = PASSWORD
    world.settings = {"password.encoder.secret": "a secret of the broker", "ottla.apply": file}
    world.start()
    world.db.sql(rows(1, 3))
    world.expect(range(1, 4))
    registry = f"--registry=http://127.0.0.1:{world.nodes[0].registry_port}"
    assert world.ottla("apply", file) == "the cluster matches the files\n"
    assert json.loads(world.ottla("export", "yaml", "-ojson", registry))["outboxes"][0]["config"] == entry["config"]
    world.kill()
    world.db.sql(rows(4, 6))
    world.start()
    world.expect(range(1, 7))

    file.write_text("outboxes: []")
    assert "--yes" in world.ottla("apply", file, "--prune=outboxes", fails=True)
    world.ottla("apply", file, "--prune=outboxes", "--yes")
    world.db.await_true("SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')")


def exported_projection(world: World) -> None:
    begin(world)
    # Its marker takes an offset, which the copy doesn't have.
    world.offline("produce", INPUT, "--transactional-id=first", "-b", world.bootstrap, password="0\n1\n")
    produce(world, [2, 3])
    projection = start(world, "projection")
    expect_applied(world, range(4))
    stop(projection)
    produce(world, [4, 5])
    assert stored(world.db) == [(5,)]

    source = world.bootstrap
    world.storage, world.outbox = [f"--data={world.folder}/destination"], {}
    world.nodes = [Node(world)]
    world.start(state=None)
    finish = ["export", "kafka", world.bootstrap, "--finish", "--no-schemas", "-b", source]
    refusal = world.offline(*finish, fails=True)
    assert "may still write" in refusal, refusal
    world.offline("outbox", "pause", "shop", "-b", source)
    sql = world.offline(*finish)
    world.db.sql(sql)
    assert stored(world.db) == [(4,)]
    with contextlib.suppress(psycopg.errors.RaiseException):
        world.db.sql(sql)
        raise AssertionError("the statements have run twice")
    start(world, "projection")
    expect_applied(world, range(6))
