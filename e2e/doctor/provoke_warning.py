"""provoke_warning.py BOOTSTRAP: makes a broker log the warning `shared-transactional-id`.

Two instances of an application take turns with one transactional id, and each starts a new producer when it is fenced.
"""

import sys

from confluent_kafka import KafkaException, Producer

TIMEOUT_SECONDS = 60
TURNS = 4


def start_producer(bootstrap: str) -> Producer:
    producer = Producer({"bootstrap.servers": bootstrap, "broker.address.family": "v4", "transactional.id": "shared", "log_level": 0})
    # This creates the topic. Otherwise the first record would wait for the next refresh of the metadata.
    producer.list_topics("provoked", timeout=TIMEOUT_SECONDS)
    producer.init_transactions(TIMEOUT_SECONDS)
    return producer


def main(bootstrap: str) -> None:
    producers = [start_producer(bootstrap), start_producer(bootstrap)]
    for turn in range(TURNS):
        producer = producers[turn % 2]
        try:
            producer.begin_transaction()
            producer.produce("provoked", b"record")
            producer.commit_transaction(TIMEOUT_SECONDS)
        except KafkaException:
            producers[turn % 2] = start_producer(bootstrap)
        else:
            sys.exit("a fenced producer has committed its transaction")


if __name__ == "__main__":
    main(sys.argv[1])
