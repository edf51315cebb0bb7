"""`ottla apply` takes the same file to Ottla and to Apache Kafka, and both then write the same one."""

import json

from harness.brokers import AUTHORIZER
from harness.checks import equal
from harness.processes import output_of
from harness.run import Broker, Run

EVERYTHING = "--prune=topics,configs,users,acls,quotas"
FIRST = """
topics:
  - {name: orders, partitions: 2, config: {retention.ms: 30d, min.cleanable.dirty.ratio: 0.50, cleanup.policy: "compact, delete"}}
  - {name: old}
users:
  - {name: billing, password_env: PASSWORD, mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]}
  - {name: old, password_env: PASSWORD}
acls:
  - {principal: "User:billing", consumer: true, topics: [orders], groups: [billing]}
  - {principal: "User:old", operations: [all], prefixed: true, topics: [o]}
quotas:
  - {user: <default>, limits: {producer_byte_rate: 10MiB, request_percentage: 12.5}}
  - {ip: 10.0.0.7, limits: {connection_creation_rate: 20}}
"""
SECOND = """
topics:
  - {name: orders, partitions: 4, config: {retention.ms: 7d}}
users:
  - {name: billing}
acls:
  - {principal: "User:billing", producer: true, topics: [orders], transactional_ids: [billing]}
quotas:
  - {user: <default>, limits: {producer_byte_rate: 1MiB}}
"""


def converge(run: Run, broker: Broker, text: str) -> dict[str, object]:
    """Returns what the broker then has."""

    def ottla(*words: str) -> dict[str, object]:
        return dict(json.loads(output_of([run.binary, *words, "-b", broker.address, "-ojson"], run.folder, {"PASSWORD": "secret"})))

    (run.folder / "cluster.yaml").write_text(text)
    ottla("apply", "cluster.yaml", EVERYTHING, "--yes")
    # Kafka's brokers learn of a change a moment after its response.
    run.wait_for("a dry run finds no drift", lambda: run.start("dry-run", [
        run.binary, "apply", "cluster.yaml", EVERYTHING, "--dry-run", "-b", broker.address,
    ], {"PASSWORD": "secret"}).wait(), 0)
    written = ottla("export", "yaml")
    return {kind: written[kind] for kind in ["topics", "users", "acls", "quotas"]}


def exercise(run: Run) -> str:
    ottla, kafka = run.start_broker(AUTHORIZER), run.start_kafka(AUTHORIZER)
    for text in [FIRST, SECOND]:
        equal(converge(run, kafka, text), converge(run, ottla, text), "what Kafka has")
    return "both brokers converge on the same topics, users, ACLs and quotas, also with pruning"
