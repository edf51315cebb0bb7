"""The slot is lost or wrong. The relay either recovers exactly, or stops."""

import shutil
import subprocess

from postgres import VERSION, run
from processes import wait_until
from world import INSERT, rows


def resume(world, source):
    world.ottla("outbox", "resume", "shop", f"--from={source}")
    world.await_state("streaming")


def dropped_slot(world):
    """The recovery takes several chunks and a crash, and keeps the rows around a savepoint in order."""
    world.begin()
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.kill()
    world.db.sql(f"BEGIN; {rows(2, 2)}; SAVEPOINT s; {rows(3, 3)}; RELEASE s; {rows(4, 1000)}; COMMIT")
    world.db.sql(f"DO $$BEGIN FOR t IN 1..99 LOOP {rows('t * 1000 + 1', 't * 1000 + 1000')}; COMMIT; END LOOP; END$$")
    world.db.drop_slots()
    world.start(state=None)
    published = wait_until(lambda: world.status()["records"], "a chunk commits")
    assert (published + 1) % 1000 == 0 and "outbox-recovered" in world.findings()
    world.kill()
    assert world.start()["recoveries"] == 1
    world.expect(range(1, 100_001))
    world.await_empty_table()


def invalidated_slot(world):
    world.db.set(max_slot_wal_keep_size="1MB")
    world.create_schema()
    world.db.sql("ALTER TABLE outbox DROP seq")
    world.start()
    world.kill()
    for number in range(1, 5):
        world.db.sql(rows(number, number))
        world.db.sql("SELECT pg_switch_wal(); CHECKPOINT")
    assert world.db.value("SELECT wal_status FROM pg_replication_slots") == "lost"
    world.start()
    world.expect([1, 2, 3, 4])


def without_delete(world):
    world.outbox["delete"] = "false"
    world.create_schema()
    world.db.sql(f"REVOKE DELETE ON outbox FROM ottla; {rows(1, 1)}")
    world.start()
    world.db.drop_slots()
    world.await_state("stopped", "already published")
    world.db.sql(rows(2, 2))
    assert "missing" in world.ottla("outbox", "resume", "shop", "--from=slot", fails=True)
    resume(world, "now")
    world.db.sql(rows(3, 3))
    world.expect([1, 3])
    resume(world, "table")
    world.expect([1, 3, 1, 2, 3])


def application_deletes_its_rows(world):
    world.settings["message.max.bytes"] = 4 << 20
    world.begin()
    world.db.sql("DROP TRIGGER ottla_guard ON outbox")
    # The relay starts over when it sees that. A missing row counts only if the current attempt has published it.
    assert "cleanup job" in world.await_finding("outbox-unprotected")
    large = "SELECT string_agg(md5(n::text), '') FROM generate_series(1, 65536) n"
    world.db.sql(f"{INSERT} VALUES ('order', 'k', to_jsonb(({large}))); UPDATE outbox SET type = 'x'; DELETE FROM outbox")
    world.expect([world.db.value(large)])
    world.await_finding("outbox-ignored-change")
    world.await_finding("outbox-rows-deleted")
    world.kill()
    world.db.drop_slots()
    world.start("stopped", "something else deletes")


def restored_broker(world):
    world.begin()
    world.offline("backup", *world.storage, f"{world.folder}/backup")
    end = world.db.value("SELECT pg_current_wal_lsn()::text")
    world.db.sql(rows(1, 1))
    world.await_empty_table()
    # The slot moves after the deletion. Until then, the restored broker would simply publish the row again.
    world.db.await_true(f"SELECT confirmed_flush_lsn > '{end}' FROM pg_replication_slots")
    world.kill()
    world.db.sql(rows(2, 2))
    world.offline("restore", f"{world.folder}/backup", f"{world.folder}/restored", "--promote")
    world.storage = [f"--data={world.folder}/restored"]
    world.start("stopped", "is ahead of the stored position")
    resume(world, "slot")
    world.expect([2])
    world.kill()
    world.storage = ["--memory"]
    world.start("stopped", "has no position for it")


def asynchronous_failover(world):
    world.create_schema()
    world.pair.build_standby(is_synchronous=False)
    world.start()
    world.pair.standby.kill()
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.db.kill()
    world.pair.standby.start()
    world.pair.promote()
    world.db.sql(f"{rows(2, 2)}; SELECT pg_switch_wal()")
    world.await_state("stopped", "published records may have no rows")
    resume(world, "table")
    world.expect([1, 2])


def restored_database(world):
    """A copy of the files keeps the timeline and the slot. Its sequence gives out the same ids again."""
    world.db.sql("CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload jsonb)")
    world.begin()
    world.db.stop()
    copy = world.pair.home / "copy"
    subprocess.run(["cp", "-a", world.db.data, copy], check=True)
    world.db.start()
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.kill()
    world.db.remove()
    shutil.move(copy, world.db.data)
    world.db.start()
    world.db.sql(f"{rows(2, 1000)}; SELECT pg_switch_wal()")
    world.start("stopped", "has lost commits")
    world.db.drop_slots()
    world.kill()
    world.start("stopped", "has lost commits")
    resume(world, "table")
    world.expect(range(1, 1001))


def synchronous_failover(world):
    """The former primary keeps running. From version 17 on, the slot survives."""
    world.pair.build_standby()
    world.begin()
    if VERSION >= 17:
        world.db.sql("SELECT pg_create_physical_replication_slot('standby')")
        world.pair.standby.set(primary_slot_name="standby", hot_standby_feedback="on", sync_replication_slots="on")

        def is_synced():
            world.db.sql(f"{INSERT} VALUES ('other', 'k', '0'); SELECT pg_log_standby_snapshot()")
            return world.pair.standby.sql("SELECT 1 FROM pg_replication_slots WHERE synced AND NOT temporary")

        wait_until(is_synced, "the standby has the slot")
    world.db.sql(rows(1, 1))
    world.pair.promote()
    world.db.set(synchronous_standby_names="")
    world.db.sql(rows(2, 2))
    world.expect([1, 2])
    assert world.status()["recoveries"] == (0 if VERSION >= 17 else 1)


def major_upgrade(world):
    world.begin()
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.kill()
    world.db.sql(rows(2, 2))
    run("pg_dump", "-Fc", "-f", world.pair.home / "dump", world.db.url())
    world.db.create()
    run("pg_restore", "-d", world.db.url(), world.pair.home / "dump")
    world.start("stopped", "another system identifier")
    resume(world, "table")
    world.expect([1, 2])


def changed_publication(world):
    world.begin()
    alter = "ALTER PUBLICATION ottla_shop"
    changes = [
        ("DROP PUBLICATION ottla_shop", "CREATE PUBLICATION ottla_shop FOR TABLE outbox"),
        (f"{alter} DROP TABLE outbox", f"{alter} ADD TABLE outbox"),
        (f"{alter} SET (publish = 'delete')", f"{alter} SET (publish = 'insert')"),
        (f"{alter} SET TABLE outbox WHERE (false)", f"{alter} SET TABLE outbox"),
    ]
    for number, (change, undo) in enumerate(changes):
        for statement in [change, rows(number, number), undo]:
            world.db.sql(statement)
        world.expect(range(number + 1))
        world.await_state("streaming")


def replaced_table(world):
    world.begin()
    world.db.sql("DROP TABLE outbox; DROP PUBLICATION ottla_shop")
    world.create_schema()
    world.db.sql(rows(1, 1))
    world.await_state("stopped", "has been replaced")
    resume(world, "table")
    world.expect([1])


def open_transaction_delays_the_slot(world):
    world.create_schema()
    with world.db.connect() as slow:
        slow.execute(rows(1, 1))
        world.start("waiting", f"process {slow.info.backend_pid}, user postgres")
    world.expect([1])


def deleted_and_unconfigured(world):
    world.begin()
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.ottla("outbox", "delete", "shop")
    world.kill()
    world.db.sql(rows(2, 2))
    world.start("deleted")
    assert world.db.value("SELECT count(*) FROM pg_replication_slots") == 0
    resume(world, "table")
    world.expect([1, 2])
    world.kill()
    world.outbox = {}
    world.start("unconfigured", "retains WAL")
    world.await_finding("outbox-stopped")
    assert "pg_drop_replication_slot" in world.ottla("outbox", "delete", "shop")
    assert not world.status() and not world.findings()
