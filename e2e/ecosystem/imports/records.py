"""Imports one broker with TLS, SASL and ACLs into a folder, as a user who may only read. Also checks what the import must refuse."""

from harness import client
from harness.checks import check, equal

from . import comparison, sources
from .admin import Admin, results
from .late_compaction import check_late_compaction
from .migration import Migration
from .target import Target
from .writers import JavaTransactions, Writer, values


def check_selected_queue(migration):
    """A copy of one topic, whose share group has accepted every record and must not receive any of them again."""
    admin = migration.content.admin
    admin.create("queue")
    admin.configure("GROUP", "caught-up", {"share.auto.offset.reset": "earliest"})
    migration.content.writer.write("queue", values("old", 5))
    migration.java.call(migration.source, "share", "caught-up", "queue", 5)
    migration.java.wait_for_idle_groups(migration.source)
    selected = Target(migration.run, "selected", migration.target.source_arguments)
    selected.run_import("--topics", "que.*", "--finish")
    copy = selected.serve()
    equal(list(Admin(migration.run, copy).leaders()), [("queue", 0)], "partitions of a copy with --topics")
    Writer(copy).write("queue", values("new", 1))
    equal(migration.java.call(copy, "share", "caught-up", "queue", 1), ["new-0"], "records of the share group")
    copy.process.kill()
    results(admin.delete_consumer_groups(["caught-up"]))


def check_new_topic_id(run, source, arguments):
    admin = Admin(run, source)
    admin.create("recreated")
    Writer(source).write("recreated", values("old", 5))
    outdated = Target(run, "outdated", [*arguments, "--topics", "recreated"])
    outdated.run_import()
    results(admin.delete_topics(["recreated"]))
    run.wait_for("the topic is deleted", lambda: ("recreated", 0) not in admin.leaders())
    admin.create("recreated")
    Writer(source).write("recreated", values("new", 10))
    outdated.run_import(code=1, naming=["recreated"])


def check_active_group(migration):
    with client.consumer(migration.source, "still-reading", {"max.poll.interval.ms": 3_600_000}) as member:
        member.subscribe(["empty"])
        migration.run.wait_for("the member has joined", lambda: member.poll(0.1) is None and bool(member.assignment()))
        member.commit(offsets=client.positions("empty", [0]), asynchronous=False)
        migration.target.run_import("--finish", code=1, naming=["still-reading"])
    migration.java.wait_for_idle_groups(migration.source)


def check_open_transaction(migration):
    """A forced copy equals the source after an abort there: without the records and without the offset of the transaction."""
    producer = JavaTransactions(migration.java, migration.source, "still-writing")
    for offset in [3, 8]:
        producer.begin()
        producer.write("added", values(f"up-to-{offset}", 4))
        producer.call("send-offset", "jobs", offset)
        if offset == 3:
            producer.end(commits=True)
    migration.content.writer.write("added", values("behind-the-open-transaction", 2))
    migration.target.run_import("--finish", code=1, naming=["still-writing"])
    forced = Target(migration.run, "forced", migration.target.source_arguments)
    forced.run_import("--finish", "--force", naming=["still-writing"])
    producer.end(commits=False)
    client.wait_for_values(migration.run, migration.source, "added", ["behind-the-open-transaction-1"])
    copy = forced.serve()
    comparison.check_copy(migration.facts(migration.source), migration.facts(copy), "the forced copy")
    copy.process.kill()


def exercise(run):
    source, arguments = sources.start_secured(run)
    target = Target(run, "copy", arguments)
    migration = Migration(run, source, target)
    migration.content.create(replicas=1)
    # The user's password cannot be copied, so the import names the user.
    target.run_import("--dry-run", naming=["ledger", sources.USER])
    check(not target.folder.exists(), "--dry-run has created the folder")
    check_selected_queue(migration)
    check_new_topic_id(run, source, arguments)
    check_late_compaction(migration)
    migration.kill_imports()
    migration.follow([lambda: sources.restart(run, source)])
    migration.overtake()
    migration.stop_clients()
    check_active_group(migration)
    check_open_transaction(migration)
    return migration.finish()
