"""Runs the programs of examples/ through aborts, a rebalance, fencing, a crash and a restart of the broker.

Each order must get exactly one receipt, and the broker must have no finding.
"""

import collections
import concurrent.futures
import contextlib
import re
import subprocess
import sys
import threading
import time

from confluent_kafka import Producer
from world import JAVA, PATIENCE, ROOT, WORK, Broker, committed_values, fresh_folder, ottla, wait_until

PROGRAMS = {
    "java": [*JAVA, "Billing"],
    "python": [sys.executable, ROOT / "examples/python/billing.py"],
    "go": [WORK / "billing"],
}
PARTITIONS = 4


class Shop:
    """Sends orders to all partitions in turn until it is closed."""

    def __init__(self, bootstrap):
        settings = {"enable.idempotence": True, "metadata.recovery.strategy": "none", "log_level": 0}
        self.producer = Producer({"bootstrap.servers": bootstrap, **settings})
        self.orders = 0
        self.is_closed = threading.Event()
        self.thread = threading.Thread(target=self.send)
        self.thread.start()

    def send(self):
        while not self.is_closed.wait(0.05):
            self.producer.produce("orders", str(self.orders), partition=self.orders % PARTITIONS)
            self.orders += 1

    def close(self):
        self.is_closed.set()
        self.thread.join()
        assert self.producer.flush(PATIENCE) == 0


class Trial:
    def __init__(self, language, stack):
        self.language, self.stack = language, stack
        self.folder = fresh_folder(f"examples-{language}")
        self.broker = Broker(self.folder)
        stack.callback(self.broker.kill)
        self.ottla("topic", "create", "orders", "receipts", f"--partitions={PARTITIONS}")
        self.shop = Shop(self.broker.bootstrap)
        stack.callback(self.shop.is_closed.set)

    def ottla(self, *words):
        return ottla(self.broker.bootstrap, *words)

    def start(self, instance):
        log = self.stack.enter_context(open(self.folder / "billing.log", "a"))
        process = subprocess.Popen([*PROGRAMS[self.language], self.broker.bootstrap, instance], stdout=log, stderr=log)
        self.stack.callback(process.kill)
        return process

    def has_transacted(self, instance):
        return re.search(f"billing-{instance}.*CompleteCommit", self.ottla("txn", "list"))

    def receipts(self):
        values = committed_values(self.broker.bootstrap, "receipts", PARTITIONS)
        return collections.Counter(int(value.removeprefix("receipt for ")) for value in values)

    def catch_up(self, after):
        """Waits until every order so far has its receipt."""
        orders = set(range(self.shop.orders))
        wait_until(lambda: orders <= self.receipts().keys(), f"{self.language} caught up after {after}")
        assert set(self.receipts().values()) <= {1}, f"{self.language} has written a receipt twice after {after}"
        print("ok", self.language, after, flush=True)

    def run(self):
        first = self.start("a")
        wait_until(self.receipts, f"{self.language} wrote a receipt")

        self.ottla("topic", "alter", "receipts", "--config", "max.message.bytes=1")
        wait_until(lambda: "aborting the transaction" in (self.folder / "billing.log").read_text(), f"{self.language} aborted")
        self.ottla("topic", "alter", "receipts", "--config", "max.message.bytes=1000000")
        self.catch_up("aborts")

        second = self.start("b")
        wait_until(lambda: self.has_transacted("b"), f"the second instance of {self.language} committed")
        self.catch_up("a rebalance")

        assert first.poll() is None, f"{self.language} has exited"
        successor = self.start("a")
        wait_until(lambda: first.poll() is not None or successor.poll() is not None, f"the fenced instance of {self.language} exited")
        assert first.poll() not in [None, 0] and successor.poll() is None, f"{self.language}: the wrong instance has exited"
        self.catch_up("fencing")

        second.kill()
        second = self.start("b")
        time.sleep(1)
        self.catch_up("a crash")

        assert self.broker.findings() == [], self.broker.findings()
        self.broker.kill()
        self.broker.start()
        time.sleep(1)
        self.shop.close()
        self.catch_up("a restart of the broker")
        assert self.receipts() == collections.Counter(range(self.shop.orders))
        assert [successor.poll(), second.poll()] == [None, None], f"{self.language} has exited"
        assert self.broker.findings() == [], self.broker.findings()


def check(language):
    with contextlib.ExitStack() as stack:
        Trial(language, stack).run()


if __name__ == "__main__":
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(check, sys.argv[1:] or PROGRAMS))
