"""Groups of three libraries read a partition that ends with an expired tombstone. Each must reach lag 0, and then rest."""

import sys
import time

from harness import compacted
from harness.checks import check
from harness.packages import PACKAGES, SOURCES
from harness.processes import output_of

RECORDS = [("a", "1"), ("b", "2"), ("c", "3"), ("c", None), ("b", None)]
IDLE_SECONDS = 10
# No reader waits for less than 500 ms.
MAX_FETCHES_PER_SECOND = 3


def fetches(reader):
    return reader.output().splitlines().count("fetch")


def exercise(run):
    sources = SOURCES / "readers"
    output_of(["go", "build", "-o", PACKAGES / "kafka-go-reader", "."], sources)
    output_of(["npm", "install", "--prefix", PACKAGES / "kafkajs", "--no-audit", "--no-fund", "kafkajs@2.2.4"], run.folder)
    commands = {
        "librdkafka": [sys.executable, sources / "reader.py"],
        "kafka-go": [PACKAGES / "kafka-go-reader"],
        "kafkajs": ["node", sources / "reader.cjs"],
    }
    broker = run.start_broker(compacted.BROKER_SETTINGS)
    compacted.ottla(run, broker, "topic", "create", "table", "--partitions=1")
    compacted.write(broker, "table", RECORDS)
    compacted.compact(run, broker, "table", [0, 4])
    environment = {"NODE_PATH": str(PACKAGES / "kafkajs/node_modules")}
    readers = {name: run.start(name, [*command, broker.address], environment) for name, command in commands.items()}
    started = time.monotonic()
    for name in readers:
        compacted.await_commit(run, broker, name, "table", len(RECORDS))
    time.sleep(IDLE_SECONDS)
    counts = {name: fetches(reader) for name, reader in readers.items()}
    seconds = time.monotonic() - started
    summary = f"fetches in {seconds:.0f} s: {counts}"
    check(all(0 < count <= seconds * MAX_FETCHES_PER_SECOND for count in counts.values()), summary)
    return f"every group has lag 0; {summary}"
