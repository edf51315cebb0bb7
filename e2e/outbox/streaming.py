"""The slot works, but the database or the application does something unusual."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor

from processes import memory_mib, wait_until
from world import INSERT, TOPIC, rows

WALSENDER = "SELECT active_pid FROM pg_replication_slots"


def commit_order(world):
    """Transactions interleave, rows from COPY share an LSN, and a restart repeats nothing."""
    world.begin()
    with world.db.connect() as late, world.db.connect() as undone:
        late.execute(rows(2, 2))
        undone.execute(rows(99, 99))
        world.db.sql(rows(1, 1))
        undone.rollback()
        late.execute(f"SAVEPOINT s; {rows(98, 98)}; ROLLBACK TO s")
        with late.cursor().copy("COPY outbox (aggregatetype, aggregateid, payload) FROM STDIN") as copy:
            for number in range(3, 10):
                copy.write_row(["order", "k", number])
    world.expect(range(1, 10))
    world.kill()
    world.db.sql(rows(10, 10))
    world.start()
    world.expect(range(1, 11))
    world.await_empty_table()
    assert set(world.findings()) <= {"outbox-unlimited-wal"}


def idle_outbox_retains_no_wal(world):
    world.begin()
    world.db.sql("CREATE TABLE other AS SELECT repeat('x', 1000) FROM generate_series(1, 40000)")
    end = world.db.value("SELECT pg_current_wal_lsn()")
    lag = f"SELECT '{end}' - confirmed_flush_lsn FROM pg_replication_slots"
    # The periodic heartbeat comes only after a minute.
    wait_until(lambda: world.db.value(lag) < 16 << 20, "the slot follows", 40)
    world.await_finding("outbox-unlimited-wal")
    world.db.set(max_slot_wal_keep_size="1GB")
    wait_until(lambda: not world.findings(), "the finding ends")


def database_shuts_down(world):
    world.begin()
    world.db.sql(rows(1, 1))
    world.await_empty_table()
    world.db.sql("CREATE TABLE other ()")
    world.db.stop()
    assert "replication timeout" not in (world.folder / f"postgres-{world.db.port}.log").read_text()
    world.await_state("waiting")
    assert world.nodes[0].get("/ready")
    world.db.start()
    world.db.sql(rows(2, 2))
    world.expect([1, 2])


def standby_is_down(world):
    """The relay neither publishes a commit that is waiting, nor releases it by passing for a standby."""
    world.pair.build_standby()
    world.db.set(synchronous_standby_names="*")
    world.begin()
    world.db.sql(rows(1, 1))
    world.pair.standby.kill()
    commit = ThreadPoolExecutor().submit(world.db.sql, f"SET synchronous_commit = remote_write; {rows(2, 2)}")
    world.await_state("waiting", "standby")
    assert not commit.done()
    world.expect([1])
    world.pair.standby.start()
    commit.result()
    world.expect([1, 2])


def throttled_beyond_the_senders_timeout(world):
    world.begin()
    walsender = world.db.value(WALSENDER)
    world.ottla("quota", "set", "--user=outbox-shop", "producer_byte_rate=1000")
    world.db.sql(rows(1, 500))
    world.expect(range(1, 501))
    world.db.sql(rows(501, 501))
    time.sleep(11)
    world.expect(range(1, 501))
    world.expect(range(1, 502))
    assert world.db.value(WALSENDER) == walsender


def silent_database(world):
    """A transaction that stalls halfway is aborted, so that it does not block the consumers of other producers."""
    world.begin()
    world.db.sql(rows(1, 200_000))
    wait_until(lambda: "Ongoing" in world.ottla("txn", "list"), "the transaction is open")
    world.db.process.send_signal(signal.SIGSTOP)
    world.db.kill_children()
    world.await_state("waiting", "no connection within")
    assert "Ongoing" not in world.ottla("txn", "list")
    assert not list(world.read())
    world.db.kill()
    world.db.start()
    world.expect(range(1, 200_001))


def million_rows(world):
    world.settings = {"ottla.memory.limit.bytes": "256MiB", "transaction.max.timeout.ms": 1000}
    world.begin()
    world.db.sql(f"{INSERT} SELECT 'order', n, to_jsonb(repeat('x', 500)) FROM generate_series(1, 1000000) n")
    wait_until(lambda: "Ongoing" in world.ottla("txn", "list"), "the transaction is open")
    assert "AUTHORIZATION" in world.ottla("txn", "fence", "__ottla_outbox.shop", fails=True)
    assert wait_until(lambda: world.status()["records"], "it commits", 600) == 1_000_000
    assert all(int(record.key()) == number for record, number in zip(world.read(), range(1, 1_000_001), strict=True))
    wait_until(lambda: time.sleep(2) or not world.db.value("SELECT count(*) FROM outbox"), "the rows are deleted", 600)
    peak = memory_mib(world.nodes[0].process)
    print(f"million_rows: the broker's peak memory was {peak:.0f} MiB")
    assert peak < 256


def role_settings_change_no_value(world):
    world.db.sql(
        "CREATE DOMAIN blob AS bytea;"
        "CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload blob, at timestamptz)"
    )
    settings = {"bytea_output": "escape", "DateStyle": "German", "TimeZone": "Asia/Tokyo", "client_encoding": "LATIN1"}
    for name, value in (settings | {"idle_session_timeout": "1s", "standard_conforming_strings": "off"}).items():
        world.db.sql(f"ALTER ROLE ottla SET {name} = '{value}'")
    insert = r"INSERT INTO outbox VALUES (DEFAULT, 'order', 'é日', '\x00ff41', '2030-01-02 03:04:05Z')"
    world.db.sql(insert)
    world.outbox["headers"] = "at:time"
    world.begin()
    world.db.sql(insert)
    for record, row_id in zip(world.records(2), [b"1", b"2"], strict=True):
        assert (record.key().decode(), record.value()) == ("é日", b"\x00\xffA")
        assert record.headers() == [("id", row_id), ("time", b"2030-01-02 03:04:05+00")]


def names_and_ids_are_quoted(world):
    table = '"My Shop"."out""box\'; --"'
    world.db.sql(f'CREATE SCHEMA "My Shop"; CREATE TABLE {table} ("I D" text PRIMARY KEY, "select" json)')
    world.outbox |= {"table": "My Shop.out\"box'; --", "publication": "a,b\"'\\", "topic": TOPIC}
    world.outbox |= {"column.id": "I D", "column.value": "select", "column.key": ""}
    ids = ["'); DROP TABLE x; --", "a\\'b", "", '{"日"}']
    world.db.sql(f"INSERT INTO {table} VALUES (%s, '0')", ids[:1])
    world.begin()
    world.db.sql(f"INSERT INTO {table} SELECT unnest(%s::text[]), '0'", [ids[1:]])
    assert [record.headers()[0][1].decode() for record in world.records(4)] == ids
    world.db.await_true(f"SELECT count(*) = 0 FROM {table}")


def schema_changes(world):
    world.begin()
    world.db.sql(f"{rows(1, 1)}; ALTER TABLE outbox DROP type, ADD extra int, ALTER payload TYPE json; {rows(2, 2)}")
    world.db.sql("VACUUM FULL")
    world.db.sql("SELECT pg_logical_emit_message(true, 'ottla', '\\xff'::bytea), pg_logical_emit_message(false, 'x', 'y')")
    world.await_empty_table()
    world.db.sql("ALTER TABLE outbox RENAME payload TO body")
    world.await_state("stopped", 'no column "payload"')
    world.db.sql(f"{rows(3, 3).replace('payload', 'body')}; ALTER TABLE outbox RENAME body TO payload")
    world.await_state("blocked", "when it was inserted")
    world.ottla("outbox", "resume", "shop", "--from=table")
    world.expect([1, 2, 3])


def locked_rows_delay_no_records(world):
    world.begin()
    world.kill()
    world.db.sql(rows(1, 1))
    with world.db.connect() as holder:
        holder.execute("SELECT FROM outbox FOR UPDATE")
        world.start()
        walsender = world.db.value(WALSENDER)
        time.sleep(5)
        world.db.sql(rows(2, 2))
        world.expect([1, 2])
    world.await_empty_table()
    assert world.db.value(WALSENDER) == walsender and world.status()["can_recover"]


def input_offsets(world):
    def advance(offset, topic=TOPIC):
        return world.db.value(f"SELECT ottla.advance_offset('billing', '{topic}', 0, {offset})")

    world.begin()
    world.db.sql(rows(1, 9))
    world.expect(range(1, 10))
    assert [advance(3), advance(2), advance(5)] == [0, 3, 3]
    wait_until(lambda: world.committed("billing", TOPIC) == 5, "the offset is committed")
    world.kill()
    advance(7)
    advance(1, "gone")
    world.db.drop_slots()
    world.start()
    assert world.committed("billing", TOPIC) == 7
    assert "does not exist" in world.await_finding("outbox-ignored-change")
    advance(100)
    assert "ended at 10" in world.await_finding("outbox-input-withheld")
