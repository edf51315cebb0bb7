"""The relay in a cluster, with a WAL and with an archive."""

import shutil
import signal
import time

from postgres import Pair
from processes import PATIENCE
from world import INSERT, rows


def relay_moves_with_the_leader(world):
    """A frozen leader keeps the slot until the server gives up on it."""
    world.use_bucket(nodes=2)
    world.begin()
    first = world.leader()
    world.nodes.sort(key=lambda node: node is first)
    world.db.sql(rows(1, 1))
    world.expect([1])
    first.process.send_signal(signal.SIGSTOP)
    world.db.sql(rows(2, 2))
    world.await_empty_table()
    first.process.send_signal(signal.SIGCONT)
    world.db.sql(f"{INSERT} VALUES ('no good', 'k', '0')")
    world.nodes.reverse()
    world.await_state("blocked")
    world.offline("outbox", "skip", "shop", "-b", f"127.0.0.1:{first.port}")
    world.db.sql(rows(3, 3))
    world.expect([1, 2, 3])
    second = world.nodes.pop()
    second.process.terminate()
    second.process.wait(PATIENCE)
    world.db.sql(rows(4, 4))
    world.expect([1, 2, 3, 4])
    assert world.status()["recoveries"] == 0


def one_write_per_batch(world):
    world.use_bucket()
    world.settings["num.partitions"] = 6
    world.outbox["delete"] = "false"
    world.begin()
    world.ottla("topic", "create", "outbox.event.order")
    puts = 'ottla_bucket_requests_total{class="put"}'
    begun, before = time.monotonic(), world.nodes[0].metric(puts)
    with world.db.connect(autocommit=True) as connection:
        for number in range(1, 101):
            offset = "SELECT ottla.advance_offset('g', 'outbox.event.order', 0, 0)"
            connection.execute(f"{INSERT} SELECT 'order', n, '0' FROM generate_series(1, 20) n; {offset}")
            while world.status()["records"] < 20 * number:
                assert time.monotonic() < begun + PATIENCE
    writes = world.nodes[0].metric(puts) - before
    print(f"one_write_per_batch: {writes:.0f} writes for 100 batches")
    # A leader also writes once a second to keep its lease.
    assert 100 <= writes <= 105 + time.monotonic() - begun


def publish_without_the_bucket(world, first):
    """Publishes two rows, of which the bucket gets only the first. The second must stay in the table and the slot."""
    world.begin()
    world.db.sql(rows(first, first))
    world.await_empty_table()
    world.store.send_signal(signal.SIGSTOP)
    # An upload that hangs would complete later. It takes this row's heartbeat, and holds back what follows.
    time.sleep(5)
    world.db.sql(rows(first + 1, first + 1))
    world.expect([first, first + 1])
    time.sleep(3)
    assert world.db.value("SELECT count(*) FROM outbox") == 1
    world.kill()
    world.store.send_signal(signal.SIGCONT)


def lost_wal(world):
    wal = Pair(world)
    wal.primary.set(fsync="on")
    wal.build_standby()
    world.use_bucket(wal=wal)
    publish_without_the_bucket(world, 1)
    world.storage.pop()
    world.offline("wal", "recover", world.storage[0], "--without-wal")
    world.start()
    world.db.sql(rows(3, 3))
    world.expect([1, 2, 3])
    assert world.status()["records"] == 2


def lost_directory_with_an_archive(world):
    """The state also survives `restore` and `import folder`."""
    data = world.folder / "data"
    world.use_archive()
    publish_without_the_bucket(world, 1)
    shutil.rmtree(data)
    world.offline("restore", "s3://events/shop", data, "--promote")
    world.offline("import", "folder", data, "--bucket=s3://events/moved")
    world.storage = ["--bucket=s3://events/moved", "--listen-internal=127.0.0.1:0"]
    world.start()
    world.db.sql(rows(3, 3))
    world.expect([1, 2, 3])


def working_copy(world):
    """It leaves the slot and the rows alone, even while the original is down, until the operator hands them over."""
    world.begin()
    original = world.storage
    world.db.sql(rows(1, 1))
    world.await_empty_table()
    world.kill()
    for name in ["staging", "successor"]:
        world.offline("restore", world.folder / "data", world.folder / name)
    world.db.sql(rows(2, 2))
    world.storage = [f"--data={world.folder}/staging"]
    world.start("stopped", "this is a working copy")
    assert "keeps its slot" in world.ottla("outbox", "delete", "shop")
    assert world.db.value("SELECT count(*) FROM outbox, pg_replication_slots") == 1
    world.expect([1])
    world.kill()

    world.storage = [f"--data={world.folder}/successor"]
    world.start("stopped", "this is a working copy")
    world.kill()
    world.use_bucket()
    world.offline("import", "folder", world.folder / "successor", world.storage[0])
    world.start("stopped", "this is a working copy")
    world.ottla("outbox", "resume", "shop")
    world.expect([1, 2])
    world.await_empty_table()
    world.kill()
    world.storage = original
    world.start("stopped", "is ahead of the stored position")


def promoted_copy(world):
    """It takes over the slot, unless what it replaces is a working copy."""
    world.begin()
    world.kill()
    staging, restored_staging, copy = (world.folder / name for name in ["staging", "restored-staging", "copy"])
    for target in [staging, copy]:
        world.offline("restore", world.folder / "data", target)
    world.db.sql(rows(1, 2))
    world.storage = [f"--data={staging}"]
    world.start("stopped", "this is a working copy")
    world.kill()
    world.offline("restore", staging, restored_staging, "--promote")
    world.storage = [f"--data={restored_staging}"]
    world.start("stopped", "this is a working copy")
    world.kill()

    world.offline("promote", copy)
    world.storage = [f"--data={copy}"]
    world.start()
    world.expect([1, 2])
