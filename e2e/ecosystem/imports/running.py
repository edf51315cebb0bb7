"""Java clients stay running while Ottla takes over the address of Apache Kafka, whose leader epochs they remember."""

from harness import client
from harness.checks import exactly_once

from . import sources
from .java_client import JavaClient
from .target import Target

GROUP_PROTOCOLS = ["classic", "consumer"]


def relay(java, broker, name):
    """The same producer writes to every partition, and the same consumers read exactly that."""
    values = client.numbered(name, 0, client.PARTITIONS)
    java.call(broker, "begin", "running")
    for partition, value in enumerate(values):
        java.call(broker, "send", "running", "input", partition, None, value)
    java.call(broker, "commit", "running")
    for protocol in GROUP_PROTOCOLS:
        exactly_once(java.call(broker, "follow", protocol, "input", len(values)), values, f"{name}, with the protocol {protocol}")


def exercise(run):
    source = run.start_kafka(sources.SETTINGS)
    client.create_topics(source, "input")
    sources.restart(run, source)
    java = JavaClient(run)
    relay(java, source, "before")
    target = Target(run, "copy", [source.address])
    target.run_import("--finish", "--force")
    source.process.kill()
    target.port = source.port
    relay(java, target.serve(), "after")
    return f"a transactional producer and {len(GROUP_PROTOCOLS)} consumers continued without a restart"
