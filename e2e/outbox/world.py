"""Brokers with the outbox `shop`, its database, and a consumer that judges the topics."""

import contextlib
import json
import os
import shutil
import subprocess
import urllib.request

from confluent_kafka import Consumer, KafkaError, TopicPartition
from postgres import PASSWORD, Pair
from processes import PATIENCE, ROOT, Scope, free_port, is_listening, kill, wait_until

OTTLA = os.environ.get("OTTLA_BINARY", str(ROOT / "target/debug/ottla"))
TOPIC = "outbox.event.order"
INSERT = "INSERT INTO outbox (aggregatetype, aggregateid, payload)"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def rows(first, last):
    """The statement that inserts these numbers under one key."""
    return f"{INSERT} SELECT 'order', 'k', to_jsonb(n) FROM generate_series({first}, {last}) n"


class Node:
    def __init__(self, world):
        self.world = world
        self.port = free_port()
        self.http_port = free_port()
        self.registry_port = free_port()
        self.process = None

    def start(self):
        world = self.world
        settings = world.settings | {f"ottla.outbox.shop.{key}": value for key, value in world.outbox.items()}
        flags = [f"--listen=127.0.0.1:{self.port}", f"--http=127.0.0.1:{self.http_port}", *world.storage]
        flags.append(f"--registry=127.0.0.1:{self.registry_port}")
        flags += [f"--set={key}={value}" for key, value in settings.items()]
        self.process = world.spawn(f"broker-{self.port}", [OTTLA, "serve", *flags], env=world.environment, cwd=world.folder)

    def get(self, path):
        with contextlib.suppress(OSError):
            return HTTP.open(f"http://127.0.0.1:{self.http_port}{path}", timeout=10).read().decode()

    def metric(self, series):
        lines = (self.get("/metrics") or "").splitlines()
        return next((float(line.split()[-1]) for line in lines if line.startswith(f"{series} ")), None)


class World(Scope):
    def __enter__(self):
        self.environment = {}
        self.storage = [f"--data={self.folder}/data"]
        self.settings = {}
        self.nodes = [Node(self)]
        self.pair = Pair(self)
        self.outbox = {"url": self.pair.url("ottla"), "password": PASSWORD, "delete": "true"}
        return self

    @property
    def db(self):
        return self.pair.primary

    @property
    def bootstrap(self):
        return ",".join(f"127.0.0.1:{node.port}" for node in self.nodes)

    def use_bucket(self, nodes=1, wal=None):
        port = free_port()
        self.store = self.spawn("store", [ROOT / "e2e/bucket/store", "versitygw", str(port), self.folder / "store"])
        wait_until(lambda: is_listening(port), "the store listens", 900)
        self.environment |= {"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": "ottla-secret"}
        self.environment["OTTLA_BUCKET_ENDPOINT"] = f"http://127.0.0.1:{port}"
        self.storage = ["--bucket=s3://events/shop", "--listen-internal=127.0.0.1:0"]
        if wal:
            self.environment["PGPASSWORD"] = PASSWORD
            self.storage.append(f"--wal={wal.url('postgres')}")
        self.nodes = [Node(self) for _ in range(nodes)]

    def use_archive(self):
        self.use_bucket()
        self.storage = [f"--data={self.folder}/data", "--bucket=s3://events/shop", "--archive"]

    def lose_directory(self):
        self.kill()
        shutil.rmtree(self.folder / "data")
        self.offline("restore", "s3://events/shop", self.folder / "data", "--resume")

    def create_schema(self):
        self.db.sql(self.ottla("outbox", "sql", "shop", *(f"--set=ottla.outbox.shop.{key}={value}" for key, value in self.outbox.items())))

    def start(self, state="streaming", reason=""):
        for node in self.nodes:
            node.start()
            wait_until(lambda node=node: node.get("/ready"), "the node is ready")
        return state and self.await_state(state, reason)

    def begin(self):
        self.create_schema()
        self.start()

    def kill(self):
        for node in self.nodes:
            kill(node.process)

    def leader(self):
        return wait_until(lambda: [node for node in self.nodes if node.metric("ottla_is_leader")], "a node leads")[0]

    def offline(self, *words, fails=False, password=None):
        result = subprocess.run([OTTLA, *words], input=password, capture_output=True, text=True, timeout=PATIENCE, env=self.environment)
        assert bool(result.returncode) == fails, result
        return result.stderr if fails else result.stdout

    def ottla(self, *words, **options):
        return self.offline(*words, "-b", self.bootstrap, **options)

    def status(self, name="shop"):
        pages = filter(None, (node.get("/api/v1/outboxes") for node in self.nodes))
        return next((one for page in pages for one in json.loads(page)["outboxes"] if one["name"] == name), {})

    def await_state(self, state, reason="", name="shop"):
        def reached():
            status = self.status(name)
            return status.get("state") == state and reason in (status["reason"] or "") and status

        return wait_until(reached, lambda: f"the outbox is {state} with {reason!r}: {self.status(name)}")

    def findings(self):
        return {finding["code"]: finding["evidence"] for finding in json.loads(self.nodes[0].get("/api/v1/findings"))["findings"]}

    def await_finding(self, code):
        return wait_until(lambda: self.findings().get(code), f"the finding {code} appears")

    def await_empty_table(self):
        self.db.await_true("SELECT NOT EXISTS (SELECT FROM outbox)")

    def consumer(self, **settings):
        defaults = {"group.id": "judge", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 20}
        quick = {"log_level": 0, "fetch.queue.backoff.ms": 10, "reconnect.backoff.max.ms": 500}
        return Consumer({"bootstrap.servers": self.bootstrap, "isolation.level": "read_committed", **defaults, **quick, **settings})

    def read(self, topic=TOPIC, **settings):
        """All records that are visible at the moment."""
        with contextlib.closing(self.consumer(**settings)) as consumer:
            unread = set(consumer.list_topics(topic, PATIENCE).topics[topic].partitions)
            consumer.assign([TopicPartition(topic, partition, 0) for partition in unread])
            while unread:
                message = consumer.poll(PATIENCE)
                assert message is not None, f"{topic} cannot be read"
                if not message.error():
                    yield message
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    unread.discard(message.partition())

    def records(self, count, topic=TOPIC):
        def enough():
            records = list(self.read(topic))
            return len(records) >= count and records

        return wait_until(enough, lambda: f"{topic} has {count} records: {self.status()}")

    def expect(self, values, topic=TOPIC):
        seen = [json.loads(record.value()) for record in self.records(len(values), topic)]
        assert seen == list(values), f"{len(seen)} records instead of {len(values)}: {str(seen)[:300]}"

    def committed(self, group, topic, partition=0):
        with contextlib.closing(self.consumer(**{"group.id": group})) as consumer:
            return consumer.committed([TopicPartition(topic, partition)], PATIENCE)[0].offset
