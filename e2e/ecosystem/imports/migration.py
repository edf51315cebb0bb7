"""The steps that the cases `records` and `cluster` share, from the first run of the import to new writes on the copy."""

import time

from harness import client
from harness.checks import check, equal, exactly_once

from . import comparison
from .admin import Admin
from .content import COMPACTED, SHARED_RECORDS, Content
from .java_client import JavaClient
from .target import contains, interrupt
from .writers import JavaTransactions, LibrdkafkaTransactions, Writer, values

KILL_ROUNDS = 6


class Migration:
    def __init__(self, run, source, target):
        self.run = run
        self.source = source
        self.target = target
        self.java = JavaClient(run)
        self.content = Content(run, self.java, source)
        self.kills_while_behind = 0

    def kill_imports(self):
        """Each round kills one import around its start, and one while it copies. Transactions stay open across the kills."""
        for number in range(KILL_ROUNDS):
            self.content.transact(["ledger"], 10, client.PARTITIONS)
            prefixes = self.content.write_bulk(f"round-{number}")
            for waits_for_data in [False, True]:
                process = self.target.start_import("--follow", "--rate", "500KB")
                if waits_for_data:
                    self.target.wait_for_value(self.run.random.choice(prefixes[:100]))
                time.sleep(self.run.random.uniform(0, 0.5))
                check(not process.crashed(), f"{process.log.stem} ended by itself")
                process.kill()
            self.kills_while_behind += not all(contains(self.target.folder, prefix) for prefix in prefixes[-client.PARTITIONS:])

    def overtake(self):
        """The copy has an open transaction. The source deletes its marker, and more, before the next run."""
        producer = LibrdkafkaTransactions(self.source, "overtaken")
        producer.begin()
        producer.write("overtaken", values("copied", 5))
        self.target.run_import()
        producer.end(commits=False)
        admin = self.content.admin
        self.run.wait_for("the end behind the marker", lambda: admin.end("overtaken"), 6)
        self.content.writer.write("overtaken", values("later", 10))
        admin.trim("overtaken", 9)

    def follow(self, disturbances):
        """One process follows the source through each disturbance, and finds a new topic and a new partition."""
        content = self.content
        process = self.target.start_import("--follow")
        self.wait_until_followed("ledger", 0, "start")
        for number, disturb in enumerate(disturbances):
            disturb()
            content.transact(["ledger"], 15, client.PARTITIONS)
            for partition in range(client.PARTITIONS):
                self.wait_until_followed("ledger", partition, number)
        content.admin.create("added", config={"retention.ms": -1})
        self.wait_until_followed("added", 0, "new")
        content.admin.grow("bulk", client.PARTITIONS + 1)
        self.wait_until_followed("bulk", client.PARTITIONS, "new")
        interrupt(process)

    def wait_until_followed(self, topic, partition, name):
        value = f"followed-{topic}-{partition}-{name}"
        Writer(self.source).write(topic, [{"partition": partition, "value": value}])
        self.target.wait_for_value(value)

    def stop_clients(self):
        """Makes the last changes, which only a later run can copy."""
        self.content.end_transactions()
        self.content.write_codecs()
        self.content.revise()
        for protocol in ["classic", "consumer"]:
            self.java.call(self.source, "consume", protocol, "jobs", SHARED_RECORDS + 7)
        self.java.wait_for_idle_groups(self.source)

    def facts(self, broker):
        return comparison.collect(self.run, self.java, broker)

    def finish(self):
        """Returns a summary."""
        self.target.check_not_servable()
        self.target.run_import("--finish", "--verify", "all")
        source = self.facts(self.source)
        summary = comparison.check_variety(source)
        for what in ["the copy", "the copy after a kill of Ottla"]:
            copy = self.target.serve()
            comparison.check_copy(source, self.facts(copy), what)
            copy.process.kill()
        copy = self.target.serve(compacts=True)
        self.continue_clients(copy, source)
        self.continue_compaction(copy, source)
        return f"{summary}; {2 * KILL_ROUNDS} kills, at least {self.kills_while_behind} in the middle of the data"

    def continue_clients(self, copy, source):
        # Kafka reports the start offset from before the last acknowledgement, so some accepted records come again.
        start = int(source["share workers jobs-0"])
        check(start > 0, "the share group of the source has not advanced")
        jobs = client.read(self.source, "jobs")[start:]
        exactly_once(self.java.call(copy, "share", "workers", "jobs", len(jobs)), jobs, "records of the share group")
        expected = client.read(self.source, "overtaken")
        known = [LibrdkafkaTransactions(copy, "overtaken"), JavaTransactions(self.java, copy, "java-0")]
        for producer in [*known, LibrdkafkaTransactions(copy, "new")]:
            for commits in [False, True]:
                producer.begin()
                producer.write("overtaken", values("committed" if commits else "aborted", 3))
                producer.end(commits)
            expected += client.numbered("committed", 0, 3)
        equal(client.read(copy, "overtaken"), expected, "records after new transactions")
        end = self.content.admin.end("overtaken")
        new = [batch for batch in Admin(self.run, copy).batches("overtaken") if batch.end > end]
        equal(new[0].base_offset, end, "the first new offset")
        imported_ids = {batch.producer_id for batch in comparison.of_kind(source, "batch")}
        check(new[-1].producer_id > max(imported_ids), f"the new producer id {new[-1].producer_id} is not above the imported ones")

    def continue_compaction(self, copy, source):
        """Ottla's cleaner works on what Kafka's has left, and the latest value of each key stays."""
        admin = Admin(self.run, copy)
        writer = Writer(copy)
        ends = {topic: admin.end(topic) for topic in COMPACTED}
        for topic in COMPACTED:
            admin.configure("TOPIC", topic, {"min.compaction.lag.ms": None})

        def have_last_imported_record():
            for topic in COMPACTED:
                writer.write(topic, [{"key": "filler", "value": "rolls a segment"}])
            return [topic for topic, end in ends.items() if any(batch.records and batch.end == end for batch in admin.batches(topic))]

        self.run.wait_for("topics that Ottla has not compacted", have_last_imported_record, [])
        facts = self.java.table(copy, "describe")
        for topic in COMPACTED:
            equal(comparison.latest_values(facts, topic), comparison.latest_values(source, topic), f"latest values of {topic}")
