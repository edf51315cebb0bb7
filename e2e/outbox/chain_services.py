"""The applications of the chain: `chain_services.py billing|projection BOOTSTRAP DATABASE_URL`.

They follow the guide, and know nothing of restores. A billing service that fails exits.
"""

import itertools
import signal
import sys

import psycopg
from confluent_kafka import Consumer, KafkaException, Producer

ORDERS = "outbox.event.order"
INVOICES = "invoices"


def batches(consumer, topic):
    consumer.subscribe([topic])
    while True:
        if messages := [message for message in consumer.consume(100, timeout=0.02) if not message.error()]:
            yield messages


def billing(consumer, bootstrap, _):
    # docs/guide/clients.md explains the recovery strategy.
    settings = {"transactional.id": "billing", "reconnect.backoff.max.ms": 500, "metadata.recovery.strategy": "none"}
    producer = Producer({"bootstrap.servers": bootstrap, **settings})
    producer.init_transactions()
    for orders in batches(consumer, ORDERS):
        producer.begin_transaction()
        for order in orders:
            producer.produce(INVOICES, order.value(), order.key())
        try:
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            producer.commit_transaction()
        except KafkaException as error:
            sys.exit(f"the transaction has failed: {error}")


def projection(consumer, _, url):
    with psycopg.connect(url, autocommit=True) as database:
        for messages in batches(consumer, INVOICES):
            for partition, run in itertools.groupby(messages, lambda message: message.partition()):
                invoices = {invoice.offset(): int(invoice.value()) for invoice in run}
                with database.transaction():
                    advance = "SELECT ottla.advance_offset('projection', %s, %s, %s)"
                    [(first_new,)] = database.execute(advance, [INVOICES, partition, max(invoices) + 1])
                    values = [value for offset, value in invoices.items() if offset >= first_new]
                    database.execute("INSERT INTO applied SELECT unnest(%s::int[])", [values])


def main(name, bootstrap, url):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    settings = {"group.id": name, "isolation.level": "read_committed", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500, **settings})
    try:
        {"billing": billing, "projection": projection}[name](consumer, bootstrap, url)
    finally:
        consumer.close()


main(*sys.argv[1:])
