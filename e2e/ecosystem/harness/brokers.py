"""The command that runs one node of Ottla or of Apache Kafka with the same settings."""

from .packages import ROOT

LAUNCHER = ROOT / "target/debug/xtask"

# Settings that enable the APIs of ACLs and deny nothing.
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def launch_command(kind, binary, folder, port, settings):
    """The launcher becomes the broker, and fetches Apache Kafka first if that is missing."""
    if kind == "kafka":
        topics = ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"]
        settings = {f"{topic}.num.partitions": 1 for topic in topics} | settings
    options = [f"--binary={binary}", f"--dir={folder}", f"--port={port}", f"--advertise=localhost:{port}"]
    if "cluster.id" in settings:
        options.append(f"--cluster-id={settings['cluster.id']}")
    return [LAUNCHER, "launch", kind, *options, *(f"--set={key}={value}" for key, value in settings.items()), "--", "--http=off"]
