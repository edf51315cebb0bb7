"""python main.py IMAGE: a transaction through the module, in its modes for ZooKeeper and for KRaft."""

import sys
import time

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer

for name, container in [("Python", KafkaContainer(sys.argv[1])), ("Python with KRaft", KafkaContainer(sys.argv[1]).with_kraft())]:
    begun = time.monotonic()
    with container as kafka:
        broker = {"bootstrap.servers": kafka.get_bootstrap_server()}
        producer = Producer(broker | {"transactional.id": "check"})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("orders", "book")
        producer.commit_transaction(60)
        print(f"{name}: committed after {(time.monotonic() - begun) * 1000:.0f} ms")
        consumer = Consumer(broker | {"group.id": "check", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        assert consumer.poll(60).value() == b"book"
        consumer.close()
