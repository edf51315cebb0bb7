"""`cargo xtask torn`: an application aborts a transaction whose batch has no response, and commits the next one.

Usage: torn.py BROKER_PORT. Prints a line for each case, and exits with 3 if a transaction was torn.
"""

import sys
import time
import uuid
from dataclasses import dataclass

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[attr-defined]
from cutting_proxy import HOST, Cut, CuttingProxy

TIMEOUT_SECONDS = 30
TORN = 3
# The application aborts while the batch waits this long for its retry.
RETRY_BACKOFF_MS = 3000


@dataclass
class Case:
    title: str
    cut: Cut
    # The values of the transaction that is cut, and of the next one. Without a next one, the first is committed.
    first: list[str]
    second: list[str] | None


CASES = [
    Case("response lost, abort, other records", Cut.RESPONSE_LOST, ["a1", "a2"], ["b1", "b2"]),
    Case("response lost, abort, the same bytes", Cut.RESPONSE_LOST, ["a1", "a2"], ["a1", "a2"]),
    Case("request late, abort, other records", Cut.REQUEST_LATE, ["a1", "a2"], ["b1", "b2"]),
    Case("response lost, retry, commit", Cut.RESPONSE_LOST, ["a1", "a2"], None),
]


def begin(producer: Producer, topic: str, values: list[str], timestamp: int) -> None:
    producer.begin_transaction()
    for value in values:
        producer.produce(topic, value.encode(), partition=0, timestamp=timestamp)


def commit(producer: Producer, topic: str, values: list[str], timestamp: int) -> None:
    """The loop of librdkafka's documentation: abort and repeat if the error says so."""
    for _ in range(3):
        begin(producer, topic, values, timestamp)
        try:
            producer.commit_transaction(TIMEOUT_SECONDS)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            producer.abort_transaction(TIMEOUT_SECONDS)
        else:
            return
    raise RuntimeError("the transaction was refused three times")


def read_committed(bootstrap: str, topic: str) -> list[str]:
    """The values before a last record, which this function writes."""
    plain = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    plain.produce(topic, b"end", partition=0)
    plain.flush(TIMEOUT_SECONDS)
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    values: list[str] = []
    while not values or values[-1] != "end":
        message = consumer.poll(TIMEOUT_SECONDS)
        if message is None or message.error():
            raise KafkaException(message.error() if message else KafkaError(KafkaError._TIMED_OUT))
        values.append((message.value() or b"").decode())
    consumer.close()
    return values[:-1]


def play(case: Case, broker_port: int) -> list[str]:
    """Returns what a consumer of committed records reads."""
    direct = f"{HOST}:{broker_port}"
    topic = f"torn-{uuid.uuid4().hex}"
    admin = AdminClient({"bootstrap.servers": direct})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(TIMEOUT_SECONDS)
    proxy = CuttingProxy(broker_port, case.cut)
    producer = Producer(
        {
            "bootstrap.servers": f"{HOST}:{proxy.port}",
            "transactional.id": topic,
            "linger.ms": 200,
            "retry.backoff.ms": RETRY_BACKOFF_MS,
            "retry.backoff.max.ms": RETRY_BACKOFF_MS,
            "log_level": 0,
        }
    )
    producer.init_transactions(4 * TIMEOUT_SECONDS)
    timestamp = int(time.time() * 1000)
    begin(producer, topic, case.first, timestamp)
    if not proxy.has_cut.wait(TIMEOUT_SECONDS):
        raise RuntimeError("no Produce request arrived")
    if case.second is None:
        producer.commit_transaction(TIMEOUT_SECONDS)
    else:
        time.sleep(RETRY_BACKOFF_MS / 4000)
        producer.abort_transaction(TIMEOUT_SECONDS)
        commit(producer, topic, case.second, timestamp)
    return read_committed(direct, topic)


def main() -> int:
    status = 0
    for case in CASES:
        committed = case.second or case.first
        read = play(case, int(sys.argv[1]))
        verdict = "exact" if read == committed else "TORN"
        print(f"  {case.title:38} committed {committed}, read {read}: {verdict}", flush=True)
        if read != committed:
            status = TORN
    return status


if __name__ == "__main__":
    sys.exit(main())
