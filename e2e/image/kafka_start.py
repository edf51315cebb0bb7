"""Prints the time from the start of Apache Kafka, without a container, to its first commit."""

import socket
import subprocess
import tempfile
import time

from confluent_kafka import Producer
from engine import LIMIT_SECONDS, ROOT


def milliseconds_to_commit():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with tempfile.TemporaryDirectory() as folder:
        begun = time.monotonic()
        launch = [ROOT / "target/debug/xtask", "launch", "kafka", f"--port={port}", f"--dir={folder}"]
        with subprocess.Popen(launch, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as kafka:
            try:
                settings = {"transactional.id": "check", "reconnect.backoff.max.ms": 100, "log_level": 0}
                producer = Producer({"bootstrap.servers": f"127.0.0.1:{port}", **settings})
                producer.init_transactions(LIMIT_SECONDS)
                producer.begin_transaction()
                producer.produce("orders", "book")
                producer.commit_transaction(LIMIT_SECONDS)
                return (time.monotonic() - begun) * 1000
            finally:
                kafka.kill()


# The first start may have to fetch the jars.
print(f"      Apache Kafka without a container: {min(milliseconds_to_commit() for _ in range(2)):.0f} ms")
