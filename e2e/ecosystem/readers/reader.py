"""Reads the topic `table` in a group with librdkafka, and prints a line for each Fetch."""

import json
import sys

from confluent_kafka import Consumer

printed = 0


def print_fetches(statistics):
    global printed
    total = sum(broker["req"].get("Fetch", 0) for broker in json.loads(statistics)["brokers"].values())
    print("fetch\n" * (total - printed), end="", flush=True)
    printed = total


settings = {"group.id": "librdkafka", "auto.offset.reset": "earliest", "statistics.interval.ms": 500, "stats_cb": print_fetches}
consumer = Consumer({"bootstrap.servers": sys.argv[1], **settings})
consumer.subscribe(["table"])
while True:
    consumer.poll(1)
