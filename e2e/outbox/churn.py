"""Short-lived clients and topics. Each round has a topic, a transactional id and a group of its own."""

import contextlib
import itertools
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from processes import PATIENCE

ROUND_SECONDS = 10
RECORDS = 200
RECORD_BYTES = 5000
LIVE_TOPICS = 6
# Only retention and compaction remove the records of these.
LASTING = {"clicks": "delete", "profiles": "compact"}


class Churn:
    def __init__(self, bootstrap):
        self.settings = {"bootstrap.servers": bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 500}
        self.completed = 0
        self.interrupted = 0

    def run(self, is_done):
        for number in itertools.count():
            if is_done.wait(ROUND_SECONDS):
                return
            try:
                topic = f"churn-{number:05}"
                self.replace_topics(topic)
                self.read(topic, self.write(topic, abandons=number % 10 == 0))
                self.completed += 1
            except KafkaException as error:
                print(f"round {number} was interrupted: {error}", flush=True)
                self.interrupted += 1

    def replace_topics(self, topic):
        admin = AdminClient(self.settings)
        names = sorted(name for name in admin.list_topics(timeout=PATIENCE).topics if name.startswith("churn-"))
        answers = admin.create_topics([NewTopic(topic, 3)])
        if old := names[:-LIVE_TOPICS]:
            answers |= admin.delete_topics(old)
        for answer in answers.values():
            answer.result()

    def write(self, topic, abandons):
        """Aborts one transaction and commits one, whose values it returns. It may leave a third one open."""
        producer = Producer(self.settings | {"transactional.id": topic, "metadata.recovery.strategy": "none"})
        producer.init_transactions(PATIENCE)
        producer.begin_transaction()
        producer.produce(topic, "aborted")
        producer.flush(PATIENCE)
        producer.abort_transaction(PATIENCE)
        producer.begin_transaction()
        values = [os.urandom(RECORD_BYTES) for _ in range(RECORDS)]
        for (key, value), name in itertools.product(enumerate(values), [topic, *LASTING]):
            producer.produce(name, value, str(key))
        producer.commit_transaction(PATIENCE)
        if abandons:
            producer.begin_transaction()
            producer.produce(topic, "abandoned")
            producer.flush(PATIENCE)
        return values

    def read(self, topic, values):
        settings = {"group.id": topic, "auto.offset.reset": "earliest", "enable.partition.eof": True}
        with contextlib.closing(Consumer(self.settings | settings)) as consumer:
            consumer.subscribe([topic])
            # A rebalance may deliver a record again, but only at the same offset.
            seen, ended = {}, set()
            while len(seen) < len(values) or len(ended) < 3:
                message = consumer.poll(PATIENCE)
                assert message is not None, f"{topic} has only {len(seen)} of its committed records"
                if not message.error():
                    seen[message.partition(), message.offset()] = message.value()
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
        assert sorted(seen.values()) == sorted(values), f"{topic} has other records than the committed ones"
