"""The activities of the failover matrix with confluent-kafka."""

import subprocess
import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import PARTITIONS, repeat, report, run_until_input_ends

BOOTSTRAP, NAME, *ROLE = sys.argv[1:]
CLUSTER = {"bootstrap.servers": BOOTSTRAP}


def produce():
    producer = Producer(CLUSTER)

    def delivered(error, message):
        if error is None:
            report(f"produce {message.partition()}")

    def send():
        for partition in range(PARTITIONS):
            producer.produce(NAME, b"busy", partition=partition, on_delivery=delivered)
        producer.poll(0)

    repeat("produce", 1, send)


def consume(topic, group):
    consumer = Consumer(CLUSTER | {"group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])

    def poll():
        message = consumer.poll(1)
        if message is None:
            return
        if message.error():
            raise KafkaException(message.error())
        report(f"{message.value().decode()} {message.partition()}")

    repeat(group, 0, poll)


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if error.args[0].txn_requires_abort() or not error.args[0].retriable():
                raise


def transact():
    group = Consumer(CLUSTER | {"group.id": f"{NAME}-offsets"}).consumer_group_metadata()

    def work_until_fatal_error():
        producer = Producer(CLUSTER | {"transactional.id": NAME})
        retry(producer.init_transactions)
        while True:
            producer.begin_transaction()
            try:
                for partition in range(PARTITIONS):
                    producer.produce("output", b"value", partition=partition)
                retry(producer.send_offsets_to_transaction, [TopicPartition(NAME, 0, 0)], group)
                retry(producer.commit_transaction)
                report("transaction")
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                retry(producer.abort_transaction)
            producer.poll(1)

    repeat("transaction", 1, work_until_fatal_error)


def administer():
    admin = AdminClient(CLUSTER)

    def ask():
        admin.list_topics(NAME)
        # If a broker leaves Metadata during this call, the client waits for it until the timeout, with any cluster.
        groups = admin.list_consumer_groups(request_timeout=5).result()
        if groups.errors:
            raise KafkaException(groups.errors[0])
        admin.describe_consumer_groups([NAME])[NAME].result()
        report("admin")

    repeat("admin", 1, ask)


def supervise_admin():
    """librdkafka can abort the process if a coordinator disconnects while an admin call waits for it.

    So the admin client has a process of its own, which is restarted. That process ends when this one closes its input.
    See https://github.com/confluentinc/librdkafka/issues/4605.
    """
    with subprocess.Popen([sys.executable, __file__, BOOTSTRAP, NAME, "admin"], stdin=subprocess.PIPE) as process:
        raise ChildProcessError(f"the admin client has exited with status {process.wait()}")


if ROLE == ["admin"]:
    administer()
else:
    produce()
    consume(NAME, NAME)
    consume("quiet", f"{NAME}-quiet")
    transact()
    repeat("supervisor", 1, supervise_admin)
run_until_input_ends()
