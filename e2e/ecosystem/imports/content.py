"""Writes the content of a source: records in every shape that Apache Kafka stores, groups, configurations, ACLs and quotas."""

import time

from confluent_kafka.admin import AclBinding, AclBindingFilter
from harness import client
from harness.checks import check

from .admin import Admin, results
from .sources import DAY_MS
from .writers import JavaTransactions, LibrdkafkaTransactions, Writer, values

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# With their `delete.retention.ms`. Both receive the same transactions.
COMPACTED = {"compacted": DAY_MS, "compacted-expired": 0}
REVOKED_ACL = ["TOPIC", "ledger", "LITERAL", "User:former", "*", "WRITE", "ALLOW"]
SHARED_RECORDS = 30


class Content:
    def __init__(self, run, java, broker):
        self.run = run
        self.random = run.random
        self.java = java
        self.broker = broker
        self.admin = Admin(run, broker)
        self.writer = Writer(broker)
        self.producers = [JavaTransactions(java, broker, f"java-{number}") for number in range(2)]
        self.producers += [LibrdkafkaTransactions(broker, f"librdkafka-{number}") for number in range(2)]
        self.open = []

    def create(self, replicas):
        for topic in ["ledger", "bulk", "codecs"]:
            self.admin.create(topic, client.PARTITIONS, replicas=replicas)
        for topic in ["empty", "emptied", "trimmed", "overtaken", "jobs"]:
            self.admin.create(topic, config={"retention.bytes": 1 << 40})
        self.admin.create("append-time", config={"message.timestamp.type": "LogAppendTime", "compression.type": "zstd"})
        self.admin.create("large", config={"max.message.bytes": 4 << 20})
        self.compact()
        Writer(self.broker, {"message.max.bytes": 4 << 20}).write("large", [{"value": self.random.randbytes(3 << 20)}])
        self.write_codecs()
        self.writer.write("emptied", values("deleted", 20))
        self.admin.trim("emptied", 20)
        self.transact(["trimmed"], 30)
        self.end_transactions()
        self.trim_inside_batch("trimmed")
        self.administer()

    def random_record(self, partitions):
        def some_bytes():
            return self.random.choice([None, b"", self.random.randbytes(8), self.random.randbytes(4) * 100])

        return {
            "partition": self.random.randrange(partitions),
            "key": some_bytes(),
            "value": some_bytes(),
            "headers": [(self.random.choice(["trace", "é", ""]), some_bytes()) for _ in range(self.random.randrange(4))],
            "timestamp": int(time.time() * 1000) - self.random.randrange(30 * DAY_MS, 40 * DAY_MS),
        }

    def write_codecs(self):
        for codec in CODECS:
            writer = Writer(self.broker, {"compression.type": codec, "enable.idempotence": self.random.random() < 0.5})
            writer.write("codecs", [self.random_record(client.PARTITIONS) for _ in range(90)])
            writer.write("append-time", [self.random_record(1) for _ in range(10)])

    def write_bulk(self, name):
        """Writes 2 MB. Returns how the values begin, in their order."""
        prefixes = [f"{name}-{number}:" for number in range(500)]
        records = [{"partition": index % client.PARTITIONS, "value": prefix.ljust(4000)} for index, prefix in enumerate(prefixes)]
        Writer(self.broker, {"batch.size": 16_384}).write("bulk", records)
        return prefixes

    def transact(self, topics, steps, partitions=1):
        """Interleaves the transactions of four producers. Some stay open."""
        for _ in range(steps):
            producer = self.random.choice(self.producers)
            if producer not in self.open:
                producer.begin()
                self.open.append(producer)
            records = [self.keyed_record(partitions) for _ in range(self.random.randint(3, 8))]
            for topic in topics:
                producer.write(topic, records)
            if self.random.random() < 0.5:
                producer.end(commits=self.random.random() < 0.6)
                self.open.remove(producer)

    def keyed_record(self, partitions):
        value = None if self.random.random() < 0.2 else f"value-{self.random.getrandbits(40)}"
        return {"partition": self.random.randrange(partitions), "key": f"key-{self.random.randrange(40)}", "value": value}

    def end_transactions(self):
        while self.open:
            self.open.pop().end(commits=self.random.random() < 0.5)

    def trim_inside_batch(self, topic):
        candidates = [batch for batch in self.admin.batches(topic) if batch.records > 1]
        check(len(candidates) > 3, f"{topic} has too few batches of several records")
        self.admin.trim(topic, candidates[3].base_offset + 1)

    def compact(self):
        """Lets Kafka's cleaner work until its traces show. Then it rests, so that the source and the copy can be equal."""
        for topic, retention_ms in COMPACTED.items():
            self.admin.create_compacted(topic, retention_ms)
            # The cleaner keeps the last batch of a producer, even without records.
            Writer(self.broker).write(topic, [{"key": "filler", "value": "replaced"}])
            self.writer.write(topic, [{"key": key, "value": None} for key in ["deleted", "filler", "also-deleted"]])
        self.transact(COMPACTED, 40)
        self.end_transactions()
        # It also keeps the last marker of a producer as an empty batch.
        last = JavaTransactions(self.java, self.broker, "only-aborts")
        last.begin()
        for topic in COMPACTED:
            last.write(topic, [self.keyed_record(1)])
        last.end(commits=False)
        self.run.wait_for("missing traces of compaction", self.provoke_cleaner, [])
        # With a retention of 0 the import must assume that it has missed tombstones whenever it pauses inside the topic.
        for topic in COMPACTED:
            self.admin.configure("TOPIC", topic, {"min.compaction.lag.ms": str(DAY_MS), "delete.retention.ms": str(2 * DAY_MS)})

    def provoke_cleaner(self):
        for topic in COMPACTED:
            self.writer.write(topic, [{"key": "filler", "value": "rolls a segment"}])
        kept, expired = (self.admin.batches(topic) for topic in COMPACTED)
        traces = {
            "an empty batch": any(not batch.is_control and batch.records == 0 for batch in kept),
            "a gap inside a batch": any(0 < batch.records <= batch.last_offset_delta for batch in kept),
            "a tombstone with a delete horizon": any(batch.has_delete_horizon and not batch.is_control for batch in kept),
            "a marker without data": any(batch.has_delete_horizon and batch.is_control for batch in kept),
            "an empty control batch": any(batch.is_control and batch.records == 0 for batch in expired),
            "a removed marker": sum(batch.is_control for batch in expired) < sum(batch.is_control for batch in kept),
        }
        return [name for name, exists in traces.items() if not exists]

    def administer(self):
        denial = AclBinding("GROUP", "java-", "PREFIXED", "User:partner", "127.0.0.2", "READ", "DENY")
        results(self.admin.create_acls([denial, AclBinding(*REVOKED_ACL)]))
        self.java.call(self.broker, "quota", "user", "partner", "producer_byte_rate", 1000)
        self.java.call(self.broker, "quota", "user", "former", "request_percentage", 12.5)
        self.java.call(self.broker, "quota", "client-id", None, "consumer_byte_rate", 10**9)
        self.java.call(self.broker, "quota", "ip", "127.0.0.2", "connection_creation_rate", 5)
        self.admin.configure("GROUP", "workers", {"share.auto.offset.reset": "earliest"})
        self.admin.configure("GROUP", "java-consumer", {"consumer.session.timeout.ms": "50000"})
        self.admin.commit("rewound", "codecs", [9, 9, 9])
        self.admin.commit("deleted", "codecs", [1, 2, 3])
        self.work_on_jobs("first")

    def work_on_jobs(self, name):
        self.writer.write("jobs", values(name, SHARED_RECORDS))
        self.java.call(self.broker, "share", "workers", "jobs", SHARED_RECORDS)

    def revise(self):
        """Changes and removes things that an earlier run of the import has seen."""
        results(self.admin.delete_acls([AclBindingFilter(*REVOKED_ACL)]))
        self.java.call(self.broker, "quota", "user", "former", "request_percentage", None)
        self.admin.configure("TOPIC", "empty", {"retention.bytes": None, "retention.ms": "-1"})
        self.admin.commit("rewound", "codecs", [0, 4, 20])
        results(self.admin.delete_consumer_groups(["deleted"]))
        self.trim_inside_batch("trimmed")
        self.work_on_jobs("second")
        self.writer.write("jobs", values("waiting", SHARED_RECORDS))
