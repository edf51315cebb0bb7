"""What the checks need: the paths, a broker, and a reader that judges the results."""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from confluent_kafka import Consumer, KafkaError, TopicPartition

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "target/e2e/doctor"
OTTLA = os.environ.get("OTTLA_BINARY", str(ROOT / "target/debug/ottla"))
LAUNCH = [ROOT / "target/debug/xtask", "launch", "ottla", f"--binary={OTTLA}", "--custom-storage"]
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{WORK}/classes:{WORK}/jars/*"]
# Only a failing check waits this long.
PATIENCE = 120


def wait_until(condition, what):
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"it never happened that {what}"
        time.sleep(0.2)
    return result


def fresh_folder(name):
    folder = WORK / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def ottla(bootstrap, *words):
    return subprocess.run([OTTLA, *words, "-b", bootstrap], check=True, stdout=subprocess.PIPE, text=True).stdout


class Broker:
    def __init__(self, folder, store_port=None):
        """With the port of e2e/bucket/store, it is a node of a cluster."""
        self.store_port = store_port
        self.folder = folder
        self.bootstrap = "127.0.0.1:0"
        self.start()

    def start(self):
        port = self.bootstrap.rpartition(":")[2]
        flags = ["--http=127.0.0.1:0"]
        environment = dict(os.environ)
        if self.store_port:
            flags += ["--bucket=s3://events/doctor", "--listen-internal=127.0.0.1:0"]
            environment |= {"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": "ottla-secret", "NO_PROXY": "127.0.0.1"}
            environment["OTTLA_BUCKET_ENDPOINT"] = f"http://127.0.0.1:{self.store_port}"
        else:
            flags += [f"--data={self.folder}/data", "--durability=os"]
        with open(self.folder / "broker.log", "a") as log:
            command = [*LAUNCH, f"--dir={self.folder}", f"--port={port}", "--set=group.initial.rebalance.delay.ms=0", "--", *flags]
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True, env=environment)
        self.bootstrap, self.console = re.match("Ottla serves on ([^,]+), pages at ([^,]+)", self.process.stdout.readline()).groups()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def findings(self):
        result = subprocess.run([OTTLA, "doctor", "--http", self.console, "-o", "json"], capture_output=True, text=True)
        findings = json.loads(result.stdout)["findings"]
        assert result.returncode == any(finding["severity"] == "warning" for finding in findings), result
        return findings


class Tap:
    def __init__(self, folder, target):
        self.log = folder / "tap.log"
        with open(self.log, "w") as log:
            command = [OTTLA, "tap", "--raw", "--listen=127.0.0.1:0", f"--to={target}"]
            self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)
        self.bootstrap = wait_until(lambda: re.search("clients connect to ([^,]+),", self.log.read_text()), "the tap listens")[1]

    def stop(self):
        """The severity, the code and the application of each finding."""
        self.process.send_signal(signal.SIGINT)
        self.process.wait(PATIENCE)
        return set(re.findall(r'(warning|note) (\S+) for "(\S+?\.(?:wrong|right))', self.log.read_text()))


def committed_values(bootstrap, topic, partitions=1):
    """All that a read_committed consumer can read at the moment."""
    settings = {"group.id": "judge", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 20}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    values, ended = [], set()
    while len(ended) < partitions:
        message = consumer.poll(PATIENCE)
        assert message is not None, f"{topic} cannot be read"
        if message.error() is None:
            values.append(message.value().decode())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
    consumer.close()
    return values
