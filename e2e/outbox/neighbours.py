"""Other programs use the table, the slots or the servers. The relay must not harm them, or be misled by them."""

import contextlib
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
from postgres import VERSION
from processes import wait_until
from world import INSERT, TOPIC, rows

SLOTS = "SELECT string_agg(slot_name, ',' ORDER BY slot_name) FROM pg_replication_slots"


def create_slot(world, name):
    world.db.sql(f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')")


def add_outbox(world, name, **settings):
    settings = world.outbox | {"publication": "ottla_shop"} | settings
    world.settings |= {f"ottla.outbox.{name}.{key}": value for key, value in settings.items()}


def cleanup_job(world):
    """The guard stops it. Without the guard, the relay does not claim that nothing was lost."""
    world.begin()
    world.kill()
    world.db.sql(rows(1, 3))
    world.db.drop_slots()
    for statement in ["DELETE FROM outbox", "TRUNCATE outbox"]:
        with contextlib.suppress(psycopg.errors.RaiseException):
            world.db.sql(statement)
    world.start()
    world.expect([1, 2, 3])
    world.db.sql("DROP TRIGGER ottla_guard ON outbox")
    assert "cleanup job" in world.await_finding("outbox-unprotected")
    world.db.drop_slots()
    wait_until(lambda: "those rows are lost" in world.findings()["outbox-recovered"], "the doubt is reported")
    world.create_schema()
    wait_until(lambda: "outbox-unprotected" not in world.findings(), "the SQL has added the guard")
    assert world.await_state("streaming")["recoveries"] == 2
    world.db.sql("ALTER TABLE outbox DROP seq")
    assert "seq" in world.await_finding("outbox-unprotected")


def second_deleting_outbox(world):
    world.begin()
    world.kill()
    add_outbox(world, "other")
    world.start()
    world.await_state("stopped", "only the outbox shop may delete", "other")
    world.db.sql("DROP TRIGGER ottla_guard ON outbox")
    world.await_state("stopped", "the outbox shop deletes from the same table", "other")
    assert world.db.value(SLOTS) == "ottla_shop"


def commit_of_another_client_keeps_waiting(world):
    world.pair.build_standby()
    world.db.set(synchronous_standby_names="*")
    world.outbox["delete"] = "false"
    world.begin()
    world.db.sql(f"CREATE TABLE other (n int); {rows(1, 1)}")
    world.expect([1])
    time.sleep(4)
    world.pair.standby.kill()
    commit = ThreadPoolExecutor().submit(world.db.sql, "INSERT INTO other VALUES (1)")
    world.db.await_true("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    world.db.sql(f"SET synchronous_commit = local; {rows(2, 2)}")
    world.expect([1, 2])
    time.sleep(5)
    assert not commit.done()
    world.pair.standby.start()
    commit.result()


def foreign_slot_is_kept(world):
    world.create_schema()
    create_slot(world, "ottla_shop")
    world.start("stopped", "has no position for it")
    for source in ["table", "now"]:
        assert "not this outbox's own" in world.ottla("outbox", "resume", "shop", f"--from={source}", fails=True)
    for _ in range(2):
        assert "stays in place" in world.ottla("outbox", "delete", "shop")
    assert world.db.value(SLOTS) == "ottla_shop"
    world.ottla("outbox", "resume", "shop", "--from=slot")
    assert "cannot fail over" in world.await_finding("outbox-unprotected") if VERSION < 17 else world.await_state("streaming")
    assert VERSION < 17 or world.db.value("SELECT failover FROM pg_replication_slots")


def wrong_slot_name(world):
    world.create_schema()
    world.db.sql(rows(1, 3))
    create_slot(world, "debezium_orders")
    world.start("stopped", '"debezium_orders" may have published them')
    assert world.db.value("SELECT count(*) FROM outbox") == 3 and world.db.value(SLOTS) == "debezium_orders"
    world.kill()
    world.outbox["start"] = "now"
    world.start()
    world.db.sql(rows(4, 4))
    world.expect([4])
    world.db.await_true("SELECT count(*) = 3 FROM outbox")


def deletion_that_always_fails(world):
    world.db.sql("CREATE TABLE outbox (id serial UNIQUE, aggregatetype text, aggregateid text, payload jsonb)")
    world.db.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    world.create_schema()
    world.start("stopped", "no replica identity")
    world.db.sql("ALTER TABLE outbox ADD PRIMARY KEY (id); CREATE TABLE audit (id int PRIMARY KEY REFERENCES outbox)")
    world.await_state("streaming")
    walsender = world.db.value("SELECT active_pid FROM pg_replication_slots")
    world.db.sql(f"{rows(1, 1)}; INSERT INTO audit VALUES (1)")
    assert "foreign key" in world.await_finding("outbox-cleanup-fails")
    world.db.sql(rows(2, 100_000))
    world.expect(range(1, 100_001))
    assert world.db.value("SELECT active_pid FROM pg_replication_slots") == walsender
    world.db.sql("DROP TABLE audit")
    world.await_empty_table()
    assert "outbox-cleanup-fails" not in world.findings()


def switchover_leaves_a_slot(world):
    world.pair.build_standby(is_synchronous=False)
    world.begin()
    world.db.stop()
    world.pair.promote()
    (world.pair.standby.data / "standby.signal").touch()
    world.pair.standby.start()
    assert str(world.pair.standby.port) in world.await_finding("outbox-stale-slot")
    world.pair.standby.drop_slots()
    wait_until(lambda: "outbox-stale-slot" not in world.findings(), "the finding ends")


def former_primary_keeps_running(world):
    world.pair.build_standby(is_synchronous=False)
    world.begin()
    world.db.sql(rows(1, 1))
    world.await_empty_table()
    time.sleep(3)
    world.pair.promote()
    world.db.sql(rows(2, 2))
    world.expect([1, 2])


def slot_that_sends_nothing(world):
    """Nothing arrives, but the lag shows that rows may be waiting."""
    world.begin()
    wait_until(lambda: world.status()["lag_ms"] == 0, "the first heartbeat returns")
    walsender = world.db.value("SELECT active_pid FROM pg_replication_slots")
    os.kill(walsender, signal.SIGSTOP)
    world.db.sql(rows(1, 1))
    wait_until(lambda: world.status()["lag_ms"] > 2000, "the lag grows")
    assert world.status()["state"] == "streaming"
    os.kill(walsender, signal.SIGCONT)
    world.expect([1])
    wait_until(lambda: world.status()["lag_ms"] == 0, "the lag ends")


def rows_of_a_replaced_table(world):
    world.begin()
    world.kill()
    world.db.sql(f"{rows(1, 1)}; ALTER TABLE outbox RENAME TO former")
    world.create_schema()
    world.db.sql(f"{rows(2, 2)}; ALTER PUBLICATION ottla_shop ADD TABLE outbox; {rows(3, 3)}")
    world.start("stopped", "has been replaced")
    world.ottla("outbox", "resume", "shop", "--from=table")
    world.expect([1, 2, 3])


def offsets_of_another_module(world):
    world.settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    world.settings["super.users"] += ";User:outbox-shop"
    world.settings["ottla.http.anonymous.read"] = "true"
    world.create_schema()
    world.db.sql(world.ottla("outbox", "sql", "mail", "--set=ottla.outbox.mail.table=mails"))
    add_outbox(world, "mail", table="mails", publication="ottla_mail", topic="mails")
    world.start(state=None)
    world.ottla("acl", "add", "--principal=User:outbox-mail", "--operation=write", "--operation=create", "--topic=mails")
    world.db.sql(rows(1, 1))
    world.expect([1])
    world.db.sql(f"SELECT ottla.advance_offset('billing', '{TOPIC}', 0, 1); {rows(2, 2).replace('outbox', 'mails')}")
    world.expect([2], "mails")
    wait_until(lambda: world.committed("billing", TOPIC) == 1, "the offset is committed")
    assert "outbox-ignored-change" not in world.findings()


def attached_partition(world):
    columns = "id uuid DEFAULT gen_random_uuid(), day int DEFAULT 1, aggregatetype text, aggregateid text, payload jsonb"
    world.db.sql(f"CREATE TABLE outbox ({columns}, PRIMARY KEY (id, day)) PARTITION BY LIST (day); CREATE TABLE second ({columns})")
    world.db.sql("CREATE TABLE first PARTITION OF outbox FOR VALUES IN (1); ALTER TABLE second ALTER id SET NOT NULL, ALTER day SET NOT NULL")
    world.begin()
    world.kill()
    world.db.sql("INSERT INTO second VALUES (DEFAULT, 2, 'order', 'k', '1'); ALTER TABLE outbox ATTACH PARTITION second FOR VALUES IN (2)")
    world.start()
    assert world.db.value("SELECT id::text FROM outbox") in world.await_finding("outbox-unpublished-rows")
    world.ottla("outbox", "resume", "shop", "--from=table")
    world.expect([1])
    wait_until(lambda: "outbox-unpublished-rows" not in world.findings(), "the finding ends")


def policy_that_shows_all_rows(world):
    world.create_schema()
    world.db.sql(f"{rows(1, 1)}; ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY some_rows ON outbox USING (aggregateid = 'x')")
    world.start("stopped", "row-level security")
    world.db.sql("CREATE POLICY all_rows ON outbox TO ottla USING (true)")
    world.expect([1])
    world.await_empty_table()
    world.db.sql("CREATE POLICY limits ON outbox AS RESTRICTIVE FOR SELECT USING (false)")
    world.await_state("stopped", "row-level security")


def missing_timeline_history(world):
    world.create_schema()
    world.pair.build_standby(is_synchronous=False)
    world.db.kill()
    world.pair.promote()
    (world.db.data / "pg_wal/00000002.history").unlink()
    world.start()
    world.db.sql(f"{INSERT} VALUES ('order', 'k', '1')")
    world.expect([1])
