"""The two programs of the bank. Each exits after any error, and bank.py starts it again."""

import json
import random
import sys
import time
import uuid

import psycopg
from confluent_kafka import Consumer, TopicPartition

ACCOUNTS = 20


def emit(database, route, key, **fields):
    """`committed` keeps what the relay deletes from the outbox."""
    row = [route, str(key), json.dumps(fields)]
    insert = "INSERT INTO outbox (aggregatetype, aggregateid, payload) VALUES (%s, %s, %s) RETURNING id, aggregatetype, payload"
    database.execute(f"WITH row AS ({insert}) INSERT INTO committed SELECT * FROM row", row)


def teller(database, _bootstrap):
    """A transfer changes two accounts, and writes several lines to the journal."""
    while True:
        amount = random.randrange(-99, 99)
        lines = random.choices([2, 5, 300], [70, 29, 1])[0]
        transfer = str(uuid.uuid4())
        with database.transaction(force_rollback=random.random() < 0.1):
            for account, change in zip(sorted(random.sample(range(ACCOUNTS), 2)), [amount, -amount], strict=True):
                update = "UPDATE accounts SET balance = balance + %s, version = version + 1 WHERE id = %s RETURNING version"
                [(version,)] = database.execute(update, [change, account])
                emit(database, "account", account, change=change, version=version)
            for _ in range(lines):
                emit(database, "journal", transfer, lines=lines)
        time.sleep(random.random() / 10)


def auditor(database, bootstrap):
    """Applies each change to a second copy of the balances, and writes a receipt for it.

    Every auditor reads all partitions from the group's offsets, so each is a zombie to the others all the time.
    """
    settings = {"group.id": "auditors", "enable.auto.commit": False, "auto.offset.reset": "earliest", "reconnect.backoff.max.ms": 500}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.assign([TopicPartition("outbox.event.account", partition) for partition in range(3)])
    while True:
        messages = [message for message in consumer.consume(random.randrange(1, 200), 0.2) if not message.error()]
        for partition in {message.partition() for message in messages}:
            batch = [message for message in messages if message.partition() == partition]
            with database.transaction():
                advance = "SELECT ottla.advance_offset('auditors', 'outbox.event.account', %s, %s)"
                [(first,)] = database.execute(advance, [partition, batch[-1].offset() + 1])
                for message in batch:
                    if message.offset() < first:
                        print("skipped", flush=True)
                        continue
                    update = "UPDATE audited SET balance = balance + %s, version = version + 1 WHERE id = %s RETURNING version"
                    [(version,)] = database.execute(update, [json.loads(message.value())["change"], int(message.key())])
                    emit(database, "receipt", int(message.key()), version=version)


if __name__ == "__main__":
    role, url, bootstrap = sys.argv[1:]
    {"teller": teller, "auditor": auditor}[role](psycopg.connect(url, autocommit=True, target_session_attrs="read-write"), bootstrap)
