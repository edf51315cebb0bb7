"""The commands that run one node of Ottla or of Apache Kafka with the same settings."""

from .packages import KAFKA_VERSION, SLF4J_1_BINDING, java, maven
from .processes import free_port, output_of, write_properties

# Settings that enable the APIs of ACLs and deny nothing.
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def ottla_command(binary, folder, port, settings):
    flags = [f"--advertise=localhost:{port}", *(f"--set={key}={value}" for key, value in settings.items())]
    return [binary, "serve", "--listen", f"127.0.0.1:{port}", "--http", "off", "--data", folder / "data", *flags]


def kafka_command(folder, port, settings):
    """Also fetches Apache Kafka and formats its storage."""
    jars = maven("kafka", [f"org.apache.kafka:kafka_2.13:{KAFKA_VERSION}", SLF4J_1_BINDING])
    controller = f"127.0.0.1:{free_port()}"
    single_node = {
        "process.roles": "broker,controller",
        "node.id": 1,
        "controller.quorum.voters": f"1@{controller}",
        "controller.listener.names": "CONTROLLER",
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://{controller}",
        "advertised.listeners": f"PLAINTEXT://localhost:{port}",
        "log.dirs": folder / "data",
        "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "share.coordinator.state.topic.num.partitions": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
        "group.initial.rebalance.delay.ms": 0,
    }
    properties = write_properties(folder / "server.properties", single_node | settings)
    cluster_id = f"witness-cluster-{port}A"
    output_of(java(jars, "kafka.tools.StorageTool", "format", "-t", cluster_id, "-c", properties), folder)
    return java(jars, "kafka.Kafka", properties)
