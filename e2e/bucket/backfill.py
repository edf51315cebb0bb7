"""Adds an archive to a large data directory, kills the broker during the upload, and restores the archive.

    python3 e2e/bucket/backfill.py [--gigabytes 20]

The start that adds the archive must not stop clients for longer than a restart. Every start with a bucket probes and
seals it, so the restarts before and after the addition both count.
"""

import argparse
import contextlib
import os
import random
import shutil
import subprocess
import time
import urllib.request
import zlib

from harness import HERE, OTTLA, free_port, listens, wait_until

FOLDER = HERE.parents[1] / "target/e2e/backfill"
ARCHIVE = ["--bucket=s3://events/shop", "--archive"]
RECORD_BYTES = 100_000
# A topic's share of the data, and its settings. Ordinary batches stay in their segments, and compacted ones go to runs.
TOPICS = {"ordinary": (0.8, []), "compacted": (0.2, ["--config=cleanup.policy=compact", "--config=min.compaction.lag.ms=1d"])}
# The addition happens only once, so its time has the full noise of one start.
MAX_RATIO = 1.5
UPLOAD_LIMIT_SECONDS = 1800
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Broker:
    def __init__(self, store_port):
        self.address, self.http = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
        self.environment = {
            "AWS_ACCESS_KEY_ID": "ottla",
            "AWS_SECRET_ACCESS_KEY": "ottla-secret",
            "OTTLA_BUCKET_ENDPOINT": f"http://127.0.0.1:{store_port}",
            "OTTLA_BOOTSTRAP_SERVER": self.address,
        }
        self.process = None
        self.markers = 0

    def popen(self, *words, **options):
        return subprocess.Popen([OTTLA, *words], env=self.environment, cwd=FOLDER, **options)

    def run(self, *words, text=None):
        return subprocess.run([OTTLA, *words], input=text, env=self.environment, cwd=FOLDER, check=True, text=True, stdout=subprocess.PIPE).stdout

    def start(self, *flags):
        """Returns when a record has been acknowledged."""
        with (FOLDER / "broker.log").open("a") as log:
            self.process = self.popen("serve", "--data=data", f"--listen={self.address}", f"--http={self.http}", *flags, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout.readline().startswith(b"Ottla serves"), "see broker.log"
        self.run("produce", "markers", text=f"{self.markers}\n")
        self.markers += 1

    def stop(self):
        self.process.terminate()
        assert self.process.wait() == 0

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def restart(self, *flags):
        """Returns the seconds without service."""
        begun = time.monotonic()
        self.stop()
        self.start(*flags)
        return time.monotonic() - begun

    def remaining_bytes(self):
        lines = HTTP.open(f"http://{self.http}/metrics", timeout=60).read().decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith("ottla_archive_backfill_bytes "))


def fill(broker, topic, records):
    """Returns the checksum of the values."""
    filler = os.urandom(RECORD_BYTES // 2).hex().encode()
    producer = broker.popen("produce", topic, "-K", ":", stdin=subprocess.PIPE)
    checksum = 0
    for number in range(records):
        value = b"%d %s\n" % (number, filler)
        producer.stdin.write(b"%d:%s" % (number, value))
        checksum = zlib.crc32(value, checksum)
    producer.stdin.close()
    assert producer.wait() == 0
    return checksum


def read(broker, topic):
    consumer = broker.popen("consume", topic, "--exit-at-end", stdout=subprocess.PIPE)
    checksum = 0
    while chunk := consumer.stdout.read(1 << 20):
        checksum = zlib.crc32(chunk, checksum)
    assert consumer.wait() == 0
    return checksum


def exercise(broker, gigabytes):
    broker.start()
    checksums = {}
    for topic, (share, settings) in TOPICS.items():
        broker.run("topic", "create", topic, "--partitions=1", *settings)
        checksums[topic] = fill(broker, topic, int(gigabytes * share * 1e9 / RECORD_BYTES))
    restarts = [broker.restart() for _ in range(4)]
    addition = broker.restart(*ARCHIVE)
    later_restarts = [broker.restart(*ARCHIVE) for _ in range(4)]
    before, after = (", ".join(f"{one:.2f}" for one in times) for times in [restarts, later_restarts])
    print(f"clients stop for {addition:.2f} s; in restarts, for {before} s before it and {after} s after it", flush=True)

    begun, total, kills = time.monotonic(), broker.remaining_bytes(), 0
    deadline = begun + UPLOAD_LIMIT_SECONDS
    while remaining := broker.remaining_bytes():
        assert time.monotonic() < deadline, f"{remaining} bytes remain"
        time.sleep(random.uniform(1, 40))
        broker.kill()
        broker.start(*ARCHIVE)
        kills += 1
    print(f"{total / 1e9:.1f} GB are uploaded and verified in {time.monotonic() - begun:.0f} s, with {kills} kills", flush=True)

    broker.stop()
    shutil.rmtree(FOLDER / "data")
    broker.run("restore", "s3://events/shop", "data", "--resume")
    broker.start(*ARCHIVE)
    assert {topic: read(broker, topic) for topic in TOPICS} == checksums
    assert broker.run("consume", "markers", "--exit-at-end").split() == [str(number) for number in range(broker.markers)]
    print("the restored archive has every record")
    assert addition <= MAX_RATIO * max(restarts + later_restarts)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gigabytes", type=float, default=20)
    gigabytes = parser.parse_args().gigabytes
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    subprocess.run([HERE / "store", "versitygw"], check=True)
    port = free_port()
    broker = Broker(port)
    with contextlib.ExitStack() as stack:
        for folder in ["data", "store"]:
            stack.callback(shutil.rmtree, FOLDER / folder, ignore_errors=True)
        stack.callback(subprocess.Popen([HERE / "store", "versitygw", str(port), FOLDER / "store"]).kill)
        stack.callback(broker.kill)
        wait_until(lambda: listens(port), "the store listens")
        exercise(broker, gigabytes)


if __name__ == "__main__":
    main()
