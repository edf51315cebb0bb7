"""Starts Apache Kafka as the source of an import: one secured broker, or three brokers."""

from confluent_kafka.admin import AclBinding, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion
from harness.brokers import AUTHORIZER, launch_command
from harness.packages import ROOT, empty_folder
from harness.processes import free_port, listens

from .admin import Admin, results

CERTIFICATES = ROOT / "e2e/tls/files"
USER = "migration-reader"
PASSWORD = "reader-secret"
DAY_MS = 86_400_000
# All that the import may do at a secured source.
RIGHTS = {
    "TOPIC": ["READ", "DESCRIBE_CONFIGS"],
    "GROUP": ["DESCRIBE", "DESCRIBE_CONFIGS"],
    "BROKER": ["DESCRIBE", "DESCRIBE_CONFIGS"],
    "TRANSACTIONAL_ID": ["DESCRIBE"],
}
SETTINGS = AUTHORIZER | {
    "auto.create.topics.enable": "false",
    "log.cleaner.backoff.ms": 200,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    # After a kill, Kafka serves the records again that DeleteRecords has removed since its last checkpoint.
    "log.flush.start.offset.checkpoint.interval.ms": 200,
    # Topics inherit it. A copy with the default of seven days would delete their older records.
    "log.retention.ms": 3650 * DAY_MS,
}


def spawn(run, name, port, settings):
    command = launch_command("kafka", run.binary, empty_folder(run.folder / name), port, SETTINGS | settings)
    return run.spawn_node(name, command, port)


def start_secured(run):
    """Returns the broker with its plaintext listener, and the arguments with which the import reaches the secured one."""
    port, controller, secured = (free_port() for _ in range(3))
    listeners = f"PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{secured}"
    broker = spawn(run, "apache-kafka", port, {
        "controller.quorum.voters": f"1@127.0.0.1:{controller}",
        "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}",
        "advertised.listeners": listeners,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": CERTIFICATES / "broker.pem",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    })
    run.wait_for("Apache Kafka listens", lambda: listens(port))
    add_reader(Admin(run, broker))
    password = run.folder / "password"
    password.write_text(PASSWORD)
    return broker, [f"127.0.0.1:{secured}", "--tls-ca", CERTIFICATES / "ca.crt", "--sasl-user", USER, "--sasl-password-file", password]


def add_reader(admin):
    credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    results(admin.alter_user_scram_credentials([UserScramCredentialUpsertion(USER, credential, PASSWORD.encode())]))
    for kind, operations in RIGHTS.items():
        name = "kafka-cluster" if kind == "BROKER" else "*"
        results(admin.create_acls([AclBinding(kind, name, "LITERAL", f"User:{USER}", "*", each, "ALLOW") for each in operations]))


def start_three(run):
    """The first broker is also the only controller."""
    controller = f"127.0.0.1:{free_port()}"
    brokers = []
    for node in [1, 2, 3]:
        port = free_port()
        brokers.append(spawn(run, f"apache-kafka-{node}", port, {
            "cluster.id": "three-brokers-of-KafkA",
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "controller.quorum.voters": f"1@{controller}",
            "listeners": f"PLAINTEXT://127.0.0.1:{port}" + (f",CONTROLLER://{controller}" if node == 1 else ""),
            # Each broker coordinates some groups and transactions.
            "offsets.topic.num.partitions": 3,
            "transaction.state.log.num.partitions": 3,
            "auto.leader.rebalance.enable": "false",
        }))
        # One after the other, because the first one may have to fetch Apache Kafka.
        run.wait_for(f"node {node} listens", lambda: listens(brokers[-1].port))
    return brokers


def restart(run, broker):
    """Kills and starts a broker, which raises the leader epochs of its partitions."""
    run.kill_and_restart(broker.process)
    admin = Admin(run, broker)
    run.wait_for("all partitions have leaders", lambda: all(admin.leaders().values()))
