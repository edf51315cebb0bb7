"""The workload with confluent-kafka."""

import enum
import itertools
import os
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition, libversion
from confluent_kafka.admin import AdminClient

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import ACTIVITIES, BOOTSTRAP, INPUT, KEY_BYTES, NAME, OUTPUT, PARTITIONS, PAUSE_MILLIS, WORKERS
from activities import log, repeat, report, run, stopping

ABORT_EVERY = 10
CLUSTER = {"bootstrap.servers": BOOTSTRAP}
# Without this, librdkafka can hang after all brokers were down: see docs/guide/clients.md.
if "WORKLOAD_OUTAGES" in os.environ and libversion()[1] >= 0x020A0000:
    CLUSTER["metadata.recovery.strategy"] = "none"


def report_error(word, error):
    log(word, error)
    report(f"{word} {error.name()}")


def consumer_for(activity, further=None):
    rack = {"client.rack": os.environ.get("WORKLOAD_RACK", "")}
    return Consumer(CLUSTER | rack | {"group.id": f"{NAME}-{activity}", "auto.offset.reset": "earliest"} | (further or {}))


def produce():
    feeds_pipeline = "pipeline" in ACTIVITIES
    producer = Producer(CLUSTER | {"enable.idempotence": feeds_pipeline or "WORKLOAD_OUTAGES" in os.environ})

    def delivered(error, message):
        if error is None:
            report(f"produce {message.partition()} {message.value().decode()} {message.latency() * 1000:.0f}")
        else:
            report_error("failed", error)

    for number in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
        for partition in range(PARTITIONS):
            try:
                producer.produce(INPUT, str(number), bytes(KEY_BYTES), partition=partition, on_delivery=delivered)
            except KafkaException as error:
                report_error("failed", error.args[0])
        time.sleep(PAUSE_MILLIS / 1000 * (random.uniform(0, 2) if feeds_pipeline else 1))
        try:
            producer.poll(0)
        except KafkaException as fatal:
            report_error("failed", fatal.args[0])
    producer.flush()
    report("flushed")


def consume(activity, topic):
    consumer = consumer_for(activity)
    consumer.subscribe([topic])

    def poll():
        message = consumer.poll(1)
        if message is None:
            return
        if message.error():
            raise KafkaException(message.error())
        report(f"{activity} {message.partition()} {message.value().decode()}")

    repeat(activity, 0, poll)


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if error.args[0].txn_requires_abort() or not error.args[0].retriable():
                raise


def report_copy(error, message):
    if error is None:
        report(f"acked {message.partition()} {message.value().decode()}")


class Outcome(enum.Enum):
    COMMITTED = enum.auto()
    # The program has not tried to commit.
    ABORTED = enum.auto()
    REFUSED = enum.auto()


def transact(producer, batch, member, pause_seconds=0, aborts=False):
    """Writes the copies, the fillers and the offsets in one transaction. Raises an error that needs a new producer."""
    ends = {message.partition(): message.offset() + 1 for message in batch} or {0: 0}
    outcome = Outcome.ABORTED
    producer.begin_transaction()
    try:
        for message in batch:
            copy = f"{message.value().decode()} {time.monotonic_ns()}"
            producer.produce(OUTPUT, copy, partition=message.partition(), on_delivery=report_copy)
        for partition in range(PARTITIONS):
            producer.produce(OUTPUT, "filler", partition=partition)
        if pause_seconds:
            producer.flush()
            time.sleep(pause_seconds)
        retry(producer.send_offsets_to_transaction, [TopicPartition(INPUT, *end) for end in ends.items()], member)
        if not aborts:
            outcome = Outcome.REFUSED
            retry(producer.commit_transaction)
            return Outcome.COMMITTED
        producer.flush()
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
        report_error("refused", error.args[0])
    retry(producer.abort_transaction)
    return outcome


def transact_without_input():
    group = consumer_for("transaction").consumer_group_metadata()

    def work_until_fatal_error():
        producer = Producer(CLUSTER | {"transactional.id": NAME})
        retry(producer.init_transactions)
        while True:
            if transact(producer, [], group) == Outcome.COMMITTED:
                report("transaction")
            producer.poll(1)

    repeat("transaction", 1, work_until_fatal_error)


class Worker:
    """Copies the input to the same partitions of the output."""

    def __init__(self, number):
        self.transactional_id = f"{NAME}-pipeline-{number}"
        self.batch = []
        self.member = None
        self.consumer = consumer_for("pipeline", {"enable.auto.commit": False})
        self.consumer.subscribe([INPUT], on_assign=self.begin_generation, on_revoke=self.forget, on_lost=self.forget)

    def begin_generation(self, consumer, _):
        # A member that has lost its partitions may have no generation later, and could then not be fenced.
        self.member = consumer.consumer_group_metadata()

    def forget(self, *_):
        self.batch.clear()

    def work_until_fatal_error(self):
        try:
            producer = Producer(CLUSTER | {"transactional.id": self.transactional_id})
            retry(producer.init_transactions)
            self.rewind_to_committed()
            for count in itertools.count(1):
                self.copy(producer, count)
        except KafkaException as error:
            report_error("fatal", error.args[0])

    def copy(self, producer, count):
        """The batch of a refused commit stays for the next call."""
        while not self.batch:
            self.poll()
        # A fault should find the offsets both together with the records and after them.
        outcome = transact(producer, self.batch, self.member, pause_seconds=count % 3 * 0.01, aborts=count % ABORT_EVERY == 0)
        if outcome == Outcome.COMMITTED:
            for partition in {message.partition() for message in self.batch}:
                report(f"pipeline {partition}")
            self.forget()
        elif outcome == Outcome.ABORTED:
            self.rewind_to_committed()

    def poll(self):
        wait = 1
        while len(self.batch) < 500 and (message := self.consumer.poll(wait)) is not None:
            if message.error():
                log("poll", message.error())
            else:
                self.batch.append(message)
                wait = 0

    def rewind_to_committed(self):
        self.forget()
        if assignment := self.consumer.assignment():
            places = self.consumer.committed(assignment)
            for place in places:
                if place.error:
                    raise KafkaException(place.error)
                place.offset = OFFSET_BEGINNING if place.offset < 0 else place.offset
            self.consumer.assign(places)


def start_workers():
    for number in range(WORKERS):
        repeat(f"worker {number}", 0.1, Worker(number).work_until_fatal_error)


def administer():
    admin = AdminClient(CLUSTER)
    group = f"{NAME}-consume"

    def ask():
        admin.list_topics(INPUT)
        # If a broker leaves Metadata during this call, the client waits for it until the timeout, with any cluster.
        groups = admin.list_consumer_groups(request_timeout=5).result()
        if groups.errors:
            raise KafkaException(groups.errors[0])
        admin.describe_consumer_groups([group])[group].result()
        report("admin")

    repeat("admin", 1, ask)


def supervise_admin():
    """librdkafka can abort the process if a coordinator disconnects while an admin call waits for it.

    So the admin client has a process of its own, which is restarted. That process ends when this one closes its input.
    See https://github.com/confluentinc/librdkafka/issues/4605.
    """
    command = [sys.executable, "-B", __file__, BOOTSTRAP, NAME, "admin_process", *sys.argv[4:]]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as process:
        raise ChildProcessError(f"the admin client has exited with status {process.wait()}")


run(
    produce=threading.Thread(target=produce, daemon=True).start,
    consume=lambda: consume("consume", INPUT),
    quiet=lambda: consume("quiet", "quiet"),
    transaction=transact_without_input,
    pipeline=start_workers,
    admin=lambda: repeat("supervisor", 1, supervise_admin),
    admin_process=administer,
)
