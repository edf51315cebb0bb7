"""The steps from which the applications of the checks are made."""

import contextlib

from confluent_kafka import Producer
from world import PATIENCE, committed_values, ottla, wait_until

BATCH = 5
ALL = list(range(4 * BATCH))


class Application:
    """Copies records from one topic to another. The value of each is its offset."""

    def __init__(self, library, name, bootstrap, partitions=1):
        self.call, self.name, self.bootstrap = library.call, name, bootstrap
        self.input, self.output = f"{name}.in", f"{name}.out"
        ottla(bootstrap, "topic", "create", self.input, f"--partitions={partitions}")
        ottla(bootstrap, "topic", "create", self.output, "--partitions=1")
        self.source = Producer({"bootstrap.servers": bootstrap, "linger.ms": 1000, "enable.idempotence": True, "log_level": 0})
        self.source.list_topics(self.input, timeout=PATIENCE)
        self.arrived = self.producers = 0
        self.has_consumer = False

    def start_consumer(self, auto_commit="false"):
        settings = [f"group.id={self.name}", f"enable.auto.commit={auto_commit}", "auto.offset.reset=earliest"]
        # Auto-commit happens only on close. A timer that fired just before a transaction would rightly get only a note.
        settings += ["auto.commit.interval.ms=600000"] if auto_commit == "true" else []
        self.call("consumer", self.name, self.input, f"bootstrap.servers={self.bootstrap}", "isolation.level=read_committed", *settings)

    def start_producer(self, *settings, suffix=""):
        self.producers += 1
        self.producer = f"{self.name}/{self.producers}"
        settings = [f"bootstrap.servers={self.bootstrap}", f"transactional.id={self.name}.{suffix}", *settings]
        self.call("producer", self.producer, self.output, *settings)
        return self.producer

    def restart(self, suffix=""):
        """Starts a new run of the application."""
        self.stop()
        self.start_producer(suffix=suffix)
        self.start_consumer()
        self.has_consumer = True

    def stop(self):
        if self.has_consumer:
            self.call("close", self.name)

    def arrive(self, count, key=None, partition=0):
        for value in range(self.arrived, self.arrived + count):
            self.source.produce(self.input, str(value), key, partition)
        assert self.source.flush(PATIENCE) == 0
        self.arrived += count

    def receive(self, count=BATCH):
        """New records arrive, and the consumer reads up to the last one."""
        self.arrive(count)
        return self.call("poll", self.name, self.arrived - 1)

    def process(self, values, end="commit", step=1):
        self.transact(values, int(values[-1]) + step, end=end)

    def transact(self, values, *offsets, end="commit"):
        self.call("write", self.producer, self.output, *values)
        self.call("offsets", self.producer, self.name, self.input, *offsets)
        self.call(end, self.producer)

    def results(self):
        return [int(value) for value in committed_values(self.bootstrap, self.output)]

    def await_results(self, expected):
        """Apache Kafka writes the markers after it has answered."""
        with contextlib.suppress(AssertionError):
            wait_until(lambda: self.results() == expected, "the results are as expected")
        assert self.results() == expected, f"{self.name}: {self.results()}"
