"""The chain from PostgreSQL back into PostgreSQL runs for hours on a recommended setup, while clients and topics come and go.

Each order must end up with exactly one invoice, and what the brokers hold must level off. Services are killed throughout.
Brokers are killed only in the first half and at the end, because a kill would hide a leak of memory.
"""

import argparse
import contextlib
import os
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from chain import DOUBLED, MISSING, TABLES, await_invoice, place_orders, supervise
from churn import LASTING, Churn
from postgres import Pair
from processes import kill, memory_mib, wait_until
from world import TOPIC, World

MIB = 2**20
SAMPLE_SECONDS = 10
ORDER_SECONDS = 0.2
SECONDS_PER_KILL = 180
# The group of a killed service waits 45 s for it.
SERVICE_LIFETIME_SECONDS = 600
# The peak of the last quarter may exceed that of an earlier one by a factor, and by a margin for small figures.
OF_STORAGE = (0, 1.5)
OF_PROCESSES = (2, 1.15)
LIMITS = {
    "memory, MiB": (*OF_PROCESSES, 16),
    "open files": (*OF_PROCESSES, 16),
    "files": (*OF_STORAGE, 10),
    "files, MiB": (*OF_STORAGE, 64),
    "objects": (*OF_STORAGE, 50),
    "objects, MiB": (*OF_STORAGE, 64),
    "outbox table, MiB": (*OF_STORAGE, 1),
    "held by its slot, MiB": (*OF_STORAGE, 16),
    "WAL tables": (*OF_STORAGE, 4),
    "WAL tables, MiB": (*OF_STORAGE, 64),
}
HELD_BY_SLOT = "SELECT max(pg_current_wal_lsn() - restart_lsn) FROM pg_replication_slots"
WAL_TABLES = "SELECT count(*), sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables WHERE relname LIKE 'ottla_wal%'"


def prepare(world, setup, seconds):
    """Returns the servers of the WAL. Only the periods of a day or a week are shortened, so that they pass many times."""
    wal = None
    if setup == "archive":
        world.use_archive()
    else:
        wal = Pair(world)
        wal.primary.set(fsync="on")
        wal.build_standby()
        world.use_bucket(nodes=3, wal=wal)
    minutes = max(1, seconds // 60 // 12)
    periods = ["log.retention.ms", "log.roll.ms", "producer.id.expiration.ms", "transactional.id.expiration.ms"]
    world.settings = dict.fromkeys(periods, minutes * 60_000) | {"offsets.retention.minutes": minutes}
    world.begin()
    world.db.sql(TABLES)
    world.ottla("topic", "create", TOPIC, "invoices", "--partitions=3")
    for topic, policy in LASTING.items():
        world.ottla("topic", "create", topic, "--partitions=3", f"--config=cleanup.policy={policy}")
    return wal


def usage(name, folder):
    sizes = []
    for parent, _, files in os.walk(folder):
        for file in files:
            with contextlib.suppress(FileNotFoundError):
                sizes.append(os.stat(f"{parent}/{file}").st_blocks * 512)
    return {name: len(sizes), f"{name}, MiB": sum(sizes) / MIB}


def sample(world, wal):
    brokers = [node.process for node in world.nodes]
    assert all(broker.poll() is None for broker in brokers), "a broker has exited"
    figures = {
        "memory, MiB": max(memory_mib(broker, "RssAnon") for broker in brokers),
        "open files": max(len(os.listdir(f"/proc/{broker.pid}/fd")) for broker in brokers),
        "outbox table, MiB": world.db.value("SELECT pg_total_relation_size('outbox')") / MIB,
        "held by its slot, MiB": float(world.db.value(HELD_BY_SLOT)) / MIB,
        **usage("objects", world.folder / "store"),
    }
    if not wal:
        return figures | usage("files", world.folder / "data")
    [(count, size)] = wal.primary.sql(WAL_TABLES)
    return figures | {"WAL tables": count, "WAL tables, MiB": float(size) / MIB}


def kill_broker(world):
    node = random.choice([world.leader(), random.choice(world.nodes)])
    kill(node.process)
    node.start()
    wait_until(lambda: node.get("/ready"), "the node is ready")
    await_invoice(world)


def count_kills(seconds):
    return max(1, seconds // 2 // SECONDS_PER_KILL) + 1


def watch(world, wal, seconds, workers):
    """Returns the peaks of each quarter."""
    peaks = [{} for _ in range(4)]
    kills = sorted(random.uniform(0, seconds / 2) for _ in range(count_kills(seconds) - 1))
    begun = time.monotonic()
    with open(world.folder / "samples.txt", "w", buffering=1) as log:
        while (elapsed := time.monotonic() - begun) < seconds:
            for worker in workers:
                assert not worker.done(), worker.result()
            if kills and kills[0] < elapsed:
                kills.pop(0)
                kill_broker(world)
            figures = sample(world, wal)
            print(f"{elapsed:.0f} s:", "; ".join(f"{name} {value:.1f}" for name, value in figures.items()), file=log)
            quarter = peaks[int(4 * elapsed / seconds)]
            for name, value in figures.items():
                quarter[name] = max(quarter.get(name, 0), value)
            time.sleep(SAMPLE_SECONDS)
    assert not kills, "the brokers recover too slowly"
    kill_broker(world)
    return peaks


def has_levelled_off(peaks):
    print("| peak of each quarter | 1 | 2 | 3 | 4 | limit of 4 |")
    verdicts = []
    for name, (quarter, factor, margin) in LIMITS.items():
        if name in peaks[0]:
            limit = peaks[quarter][name] * factor + margin
            print(f"| {name} |", *(f"{figures[name]:.1f} |" for figures in peaks), f"{limit:.1f} |")
            verdicts.append(peaks[-1][name] <= limit)
    return all(verdicts)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("setup", choices=["archive", "cluster"])
    parser.add_argument("--minutes", type=int, default=120)
    options = parser.parse_args()
    seconds = options.minutes * 60
    has_stopped_writing, is_done = threading.Event(), threading.Event()
    with World(f"endurance-{options.setup}") as world, ThreadPoolExecutor() as pool:
        wal = prepare(world, options.setup, seconds)
        churn = Churn(world.bootstrap)
        try:
            writers = [
                pool.submit(place_orders, world, has_stopped_writing, ORDER_SECONDS),
                pool.submit(churn.run, has_stopped_writing),
            ]
            services = [pool.submit(supervise, world, name, is_done, SERVICE_LIFETIME_SECONDS) for name in ["billing", "projection"]]
            peaks = watch(world, wal, seconds, writers + services)
            has_stopped_writing.set()
            for writer in writers:
                writer.result()
            with contextlib.suppress(AssertionError):
                wait_until(lambda: world.db.value(MISSING) == 0, "the chain ends")
            time.sleep(5)
        finally:
            has_stopped_writing.set()
            is_done.set()
        count, missing, doubled = (world.db.value(query) for query in ["SELECT count(*) FROM orders", MISSING, DOUBLED])
    is_level = has_levelled_off(peaks)
    print(f"{churn.completed} rounds of clients and topics were complete, and {churn.interrupted} were interrupted")
    print(f"{count_kills(seconds)} kills of brokers and {count} orders: {missing} invoices are missing, and {doubled} are doubled")
    # A kill can end the round that it hits, and the next one.
    sys.exit(bool(missing or doubled or not is_level or churn.interrupted > 2 * count_kills(seconds)))


main()
