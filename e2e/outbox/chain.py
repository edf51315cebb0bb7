"""Orders go from PostgreSQL through the outbox, a transactional service and a projection back into PostgreSQL, while
the broker's directory is destroyed and restored from its archive. Each order must end up with exactly one invoice."""

import argparse
import math
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from postgres import PASSWORD
from processes import PATIENCE, ROOT, kill, wait_until
from world import TOPIC, World

ORDER = """
    WITH placed AS (INSERT INTO orders DEFAULT VALUES RETURNING id)
    INSERT INTO outbox (aggregatetype, aggregateid, payload) SELECT 'order', id % 7, to_jsonb(id) FROM placed"""
TABLES = "CREATE TABLE orders (id serial PRIMARY KEY); CREATE TABLE applied (value int); CREATE INDEX ON applied (value)"
MISSING = "SELECT count(*) FROM orders WHERE NOT EXISTS (SELECT FROM applied WHERE value = id)"
DOUBLED = "SELECT count(*) - count(DISTINCT value) FROM applied"


def place_orders(world, is_done, interval_seconds=0.02):
    with world.db.connect(autocommit=True) as connection:
        while not is_done.wait(interval_seconds):
            connection.execute(ORDER)


def supervise(world, name, is_done, mean_lifetime_seconds=None):
    """Restarts a service whenever it ends. With a lifetime, it also kills the service at random times."""
    command = [sys.executable, ROOT / "e2e/outbox/chain_services.py", name, world.bootstrap, world.db.url()]
    process = None
    while not is_done.wait(0.1):
        if process is None or process.poll() is not None:
            process = world.spawn(name, command, env={"PGPASSWORD": PASSWORD})
            lifetime = random.uniform(0.5, 1.5) * mean_lifetime_seconds if mean_lifetime_seconds else math.inf
            deadline = time.monotonic() + lifetime
        elif time.monotonic() > deadline:
            kill(process)
    if process:
        process.terminate()
        process.wait(PATIENCE)


def await_invoice(world):
    """Waits until the chain has passed on an order from now or later."""
    latest = world.db.value("SELECT coalesce(max(id), 0) + 1 FROM orders")
    world.db.await_true(f"SELECT EXISTS (SELECT FROM applied WHERE value >= {latest})")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--losses", type=int, default=50)
    losses = parser.parse_args().losses
    has_stopped_ordering, is_done = threading.Event(), threading.Event()
    with World("chain") as world, ThreadPoolExecutor() as pool:
        world.use_archive()
        world.begin()
        world.db.sql(TABLES)
        for topic in [TOPIC, "invoices"]:
            world.ottla("topic", "create", topic, "--partitions=3")
        try:
            orders = pool.submit(place_orders, world, has_stopped_ordering)
            for name in ["billing", "projection"]:
                pool.submit(supervise, world, name, is_done)
            for _ in range(losses):
                await_invoice(world)
                time.sleep(random.uniform(1, 2))
                world.lose_directory()
                world.start(state=None)
            await_invoice(world)
            has_stopped_ordering.set()
            orders.result()
            deadline = time.monotonic() + 60
            wait_until(lambda: world.db.value(MISSING) == 0 or time.monotonic() > deadline, "the chain ends")
            time.sleep(5)
        finally:
            has_stopped_ordering.set()
            is_done.set()
        count, missing, doubled = (world.db.value(query) for query in ["SELECT count(*) FROM orders", MISSING, DOUBLED])
    print(f"{losses} lost directories and {count} orders: {missing} invoices are missing, and {doubled} are doubled")
    sys.exit(bool(missing or doubled))


if __name__ == "__main__":
    main()
