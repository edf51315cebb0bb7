"""Compares a copy with its source: all that Java's clients see, and the headers of the batches."""

from collections import Counter, defaultdict

from harness.checks import check, equal

from .admin import Admin


def kind_of(name):
    return name.split()[0]


def collect(run, java, broker):
    """Returns the facts of java/ClusterFacts.java, and one for each batch that has data."""
    facts = java.table(broker, "describe")
    admin = Admin(run, broker)
    for topic, partition in admin.leaders():
        for batch in admin.batches(topic, partition):
            if batch.records and not batch.is_control:
                facts[f"batch {topic}-{partition} {batch.base_offset}"] = batch
    return facts


def of_kind(facts, kind):
    return [value for name, value in facts.items() if kind_of(name) == kind]


def as_imported(name, value):
    """Leader epochs are the only intended difference."""
    if kind_of(name) == "batch":
        return value._replace(leader_epoch=0)
    return "-1" if kind_of(name) == "epoch" else value


def check_copy(source, copy, what):
    expected = {name: as_imported(name, value) for name, value in source.items()}
    differences = defaultdict(list)
    for name in sorted(expected.keys() | copy.keys()):
        if expected.get(name) != copy.get(name):
            differences[kind_of(name)].append(f"  {name}: {copy.get(name)}, expected {expected.get(name)}")
    report = [line for kind, lines in differences.items() for line in [f"{len(lines)} of the kind {kind}", *lines[:8]]]
    check(not report, "\n".join([f"{what} differs from its source:", *report]))


def check_raised_epochs(source):
    check(any(batch.leader_epoch > 0 for batch in of_kind(source, "batch")), "no batch of the source has a raised leader epoch")
    check(any(int(epoch) > 0 for epoch in of_kind(source, "epoch")), "no committed offset of the source has a raised leader epoch")


def check_variety(source):
    """Equality proves little if the source lacks the difficult cases. Returns a summary."""
    counts = Counter(map(kind_of, source))
    equal({"acl", "bounds", "config", "id", "offset", "quota", "share", "time"} - set(counts), set(), "missing kinds of facts")
    equal({batch.codec for batch in of_kind(source, "batch")}, set(range(5)), "codecs of the source")
    check_raised_epochs(source)
    aborted = counts["read_uncommitted"] - counts["read_committed"]
    check(aborted > 0, "the source has no aborted records")
    return f"{counts['read_uncommitted']} records ({aborted} aborted) in {counts['batch']} batches are equal"


def latest_values(facts, topic):
    """The table that a read_committed consumer builds of a topic with one partition."""
    prefix = f"read_committed {topic}-0 "
    records = sorted((int(name.removeprefix(prefix)), fact) for name, fact in facts.items() if name.startswith(prefix))
    table = dict(fact.split()[:2] for _, fact in records)
    return {key: value for key, value in table.items() if value != "null"}
