"""A bank transfers money while its programs, the broker and PostgreSQL are killed. The topics must equal the committed rows."""

import argparse
import collections
import json
import pathlib
import random
import signal
import sys
import threading
import time

import debezium
from bank_services import ACCOUNTS
from confluent_kafka import KafkaError, TopicPartition
from postgres import PASSWORD, Pair
from processes import kill, wait_until
from world import INSERT, World

ROUTES = {"account": 3, "receipt": 3, "journal": 1}
SCHEMA = f"""
CREATE TABLE accounts AS SELECT generate_series(0, {ACCOUNTS - 1}) AS id, 0 AS balance, 0 AS version;
CREATE TABLE audited AS TABLE accounts;
CREATE TABLE committed (id uuid, route text, payload jsonb)
"""
DIFFERING_ACCOUNTS = "SELECT count(*) FROM (TABLE accounts EXCEPT TABLE audited) AS differing"


class Watcher(threading.Thread):
    """Tails the journal. Whenever it reaches the end, every transfer that it has seen must be complete."""

    def __init__(self, world):
        super().__init__(daemon=True)
        self.consumer = world.consumer()
        self.is_done = False
        self.ends = 0
        self.partial = set()
        self.seen = set()

    def run(self):
        self.consumer.assign([TopicPartition("outbox.event.journal", 0, 0)])
        missing = {}
        while not self.is_done:
            if (message := self.consumer.poll(0.2)) is None:
                continue
            if not message.error() and (row := dict(message.headers())["id"]) not in self.seen:
                self.seen.add(row)
                if remaining := missing.pop(message.key(), json.loads(message.value())["lines"]) - 1:
                    missing[message.key()] = remaining
            elif message.error() and message.error().code() == KafkaError._PARTITION_EOF:
                self.ends += 1
                self.partial.update(missing)
        self.consumer.close()


class Bank:
    def __init__(self, world, has_debezium):
        self.world = world
        self.services = dict.fromkeys([("teller", 0), ("teller", 1), ("teller", 2), ("auditor", 0), ("auditor", 1)])
        self.worker = debezium.start(world, debezium.TUNED) if has_debezium else None
        self.watcher = Watcher(world)
        self.watcher.start()

    def revive(self):
        world = self.world
        for (role, number), process in self.services.items():
            if process is None or process.poll() is not None:
                command = [sys.executable, "-B", pathlib.Path(__file__).with_name("bank_services.py"), role]
                command += [world.pair.url("postgres"), world.bootstrap]
                self.services[role, number] = world.spawn(role, command, env={"PGPASSWORD": PASSWORD})

    def await_progress(self):
        seen = len(self.watcher.seen)
        wait_until(lambda: self.revive() or len(self.watcher.seen) > seen, lambda: f"the journal grows: {self.world.status()}")

    def kill_service(self):
        """It hangs first, possibly inside a transaction."""
        process = random.choice(list(self.services.values()))
        process.send_signal(signal.SIGSTOP)
        time.sleep(random.random() / 2)
        kill(process)

    def kill_relay(self, meanwhile=lambda: None):
        if self.worker:
            kill(self.worker)
            meanwhile()
            self.worker = debezium.start(self.world, debezium.TUNED)
            debezium.await_streaming(self.world)
        else:
            leader = self.world.leader()
            kill(leader.process)
            meanwhile()
            leader.start()

    def kill_relay_and_drop_slot(self):
        self.kill_relay(self.world.db.drop_slots)

    def kill_database(self):
        self.world.db.kill()
        self.world.db.start()

    def fail_over(self):
        self.world.pair.fail_over()

    def finish(self):
        """Stops the transfers, and waits until the auditors and the relay have handled all of them."""
        for name in [name for name in self.services if name[0] == "teller"]:
            kill(self.services.pop(name))
        self.flush(1)
        ends = {record.partition(): record.offset() + 1 for record in self.world.read("outbox.event.account")}
        stored = "SELECT partition, next_offset FROM ottla.offsets"
        wait_until(lambda: self.revive() or dict(self.world.db.sql(stored)) == ends, "the auditors catch up")
        self.flush(2)
        assert self.worker or ends == {at: self.world.committed("auditors", "outbox.event.account", at) for at in ends}
        assert self.watcher.is_alive() and self.watcher.ends
        self.watcher.is_done = True
        self.watcher.join()

    def flush(self, number):
        self.world.db.sql(f"LOCK accounts; {INSERT} VALUES ('end', 'k', '0')")
        self.world.records(number, "outbox.event.end")

    def anomalies(self):
        committed = collections.Counter(self.world.db.sql("SELECT id::text, route, payload::text FROM committed"))
        published = collections.Counter()
        versions = collections.Counter()
        misordered = 0
        for route in ROUTES:
            for record in self.world.read(f"outbox.event.{route}"):
                published[dict(record.headers())["id"].decode(), route, record.value().decode()] += 1
                if version := json.loads(record.value()).get("version"):
                    misordered += version != versions[route, record.key()] + 1
                    versions[route, record.key()] = version
        skipped = (self.world.folder / "auditor.log").read_text().count("skipped")
        print(f"{len(committed)} rows committed, {skipped} redeliveries skipped, {self.watcher.ends} looks at the journal's end")
        assert skipped
        return {
            "lost": len(committed.keys() - published.keys()),
            "never committed": len(published.keys() - committed.keys()),
            "duplicates": published.total() - len(published),
            "out of order": misordered,
            "partial transactions": len(self.watcher.partial),
            "wrong audited accounts": self.world.db.value(DIFFERING_ACCOUNTS),
        }


def prepare(world, side):
    world.create_schema()
    world.db.sql(SCHEMA)
    world.pair.build_standby()
    if side == "debezium":
        world.outbox = {}
    elif side == "bucket":
        world.use_bucket(nodes=3)
    elif side == "wal":
        wal = Pair(world)
        wal.primary.set(fsync="on")
        wal.build_standby()
        world.use_bucket(nodes=3, wal=wal)
    world.start(state=None)
    for route, partitions in ROUTES.items():
        world.ottla("topic", "create", f"outbox.event.{route}", f"--partitions={partitions}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("side", choices=["disk", "bucket", "wal", "debezium"], help="debezium passes only if the check finds anomalies")
    parser.add_argument("--kills", type=int, default=200)
    options = parser.parse_args()
    with World(f"bank-{options.side}") as world:
        prepare(world, options.side)
        bank = Bank(world, options.side == "debezium")
        kinds = [bank.kill_relay, bank.kill_service]
        # Debezium needs an operator once its slot is gone, so the control gets only the mildest faults.
        if not bank.worker:
            kinds += [bank.kill_relay_and_drop_slot, bank.kill_database, bank.fail_over]
        faults = [kinds[number % len(kinds)] for number in range(options.kills)]
        random.shuffle(faults)
        for number, fault in enumerate(faults):
            # The other faults strike while the relay may still be recovering.
            if number % 2 == 0:
                bank.await_progress()
            time.sleep(random.random() * 1.5)
            fault()
            bank.revive()
        bank.await_progress()
        bank.finish()
        print(dict(collections.Counter(fault.__name__ for fault in faults)), f"{world.status().get('recoveries', 0)} recoveries")
        anomalies = bank.anomalies()
        print(anomalies)
        if not bank.worker:
            world.await_empty_table()
        sys.exit(any(anomalies.values()) != bool(bank.worker))


if __name__ == "__main__":
    main()
