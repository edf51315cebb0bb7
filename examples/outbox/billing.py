"""Bills each order exactly once: it consumes, updates rows and produces in one commit of PostgreSQL.

    python3 billing.py BOOTSTRAP_SERVERS DATABASE_URL

It needs no Kafka producer. docs/guide/outbox.md has the setup.
"""

import json
import sys
from collections import defaultdict

import psycopg
from confluent_kafka import Consumer, Message, TopicPartition
from psycopg.types.json import Jsonb

GROUP = "billing"
TOPIC = "outbox.event.order"


def bill(database: psycopg.Connection, order: Message) -> None:
    customer = (order.key() or b"").decode()
    total = json.loads(order.value() or b"{}").get("total", 0)
    # The row is locked before the event is inserted, which keeps a customer's events in order even in a recovery.
    [(balance,)] = database.execute(
        "INSERT INTO balances VALUES (%s, %s) ON CONFLICT (customer) DO UPDATE SET due = balances.due + excluded.due RETURNING due",
        [customer, total],
    )
    database.execute(
        "INSERT INTO outbox (aggregatetype, aggregateid, payload) VALUES ('invoice', %s, %s)",
        [customer, Jsonb({"amount": total, "balance": balance})],
    )


def apply(database: psycopg.Connection, partition: int, continued_from: int, orders: dict[int, Message]) -> None:
    with database.transaction():
        # This fails if the database has not applied everything before `continued_from`.
        arguments = [GROUP, TOPIC, partition, max(orders) + 1, continued_from]
        [(first_new,)] = database.execute("SELECT ottla.advance_offset(%s, %s, %s, %s, %s)", arguments)
        for offset in sorted(orders):
            if offset >= first_new:
                bill(database, orders[offset])


def main(bootstrap: str, url: str) -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": GROUP,
            "isolation.level": "read_committed",
            "auto.offset.reset": "earliest",
            # Ottla commits the offsets that the database has committed.
            "enable.auto.commit": False,
        }
    )
    positions: dict[int, int] = {}
    consumer.subscribe([TOPIC], on_assign=lambda _consumer, _partitions: positions.clear())
    # After a rollback, a consumer must not continue past the lost batch. This one exits, so a restart reads it again.
    with psycopg.connect(url, autocommit=True) as database:
        database.execute("CREATE TABLE IF NOT EXISTS balances (customer text PRIMARY KEY, due bigint NOT NULL)")
        while True:
            batches: defaultdict[int, dict[int, Message]] = defaultdict(dict)
            for message in consumer.consume(500, timeout=0.1):
                partition, offset = message.partition(), message.offset()
                if message.error() or partition is None or offset is None:
                    print(message.error(), file=sys.stderr)
                else:
                    batches[partition][offset] = message
            for partition, orders in batches.items():
                if partition not in positions:
                    positions[partition] = consumer.committed([TopicPartition(TOPIC, partition)])[0].offset
                apply(database, partition, positions[partition], orders)
                positions[partition] = max(orders) + 1


if __name__ == "__main__":
    main(*sys.argv[1:])
