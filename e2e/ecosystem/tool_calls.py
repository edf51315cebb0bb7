"""Runs the same calls of Kafka's command line tools on the broker and on Apache Kafka, and compares the output."""

import re
import shlex
import socket
import tomllib
from collections import Counter

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import client
from harness.brokers import AUTHORIZER
from harness.checks import check
from harness.packages import KAFKA_VERSION, SLF4J_1_BINDING, SOURCES, compile_java, java, maven
from harness.processes import LIMIT_SECONDS, free_port, listens

FOLDER = SOURCES / "tool-calls"
ARTIFACTS = [f"org.apache.kafka:kafka-tools:{KAFKA_VERSION}", SLF4J_1_BINDING]

# The classes below org.apache.kafka.tools that the scripts of a Kafka distribution start.
CLASSES = {
    "acls": "AclCommand",
    "client-metrics": "ClientMetricsCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "delete-records": "DeleteRecordsCommand",
    "features": "FeatureCommand",
    "get-offsets": "GetOffsetShell",
    "groups": "GroupsCommand",
    "leader-election": "LeaderElectionCommand",
    "log-dirs": "LogDirsCommand",
    "reassign-partitions": "reassign.ReassignPartitionsCommand",
    "share-groups": "consumer.group.ShareGroupCommand",
    "streams-groups": "streams.StreamsGroupCommand",
    "topics": "TopicCommand",
    "transactions": "TransactionsCommand",
}


def prepare(run, broker):
    """Creates records, an aborted and an open transaction, a group without members and two groups with a member."""
    client.create_topics(broker, "orders", "payments", "pending", "barrier")
    wait_for_metadata(run, broker, 0)
    client.produce(broker, "orders", client.numbered("order", 0, 30))
    client.produce_aborted(broker, "payments")
    client.produce(broker, "payments", client.numbered("payment", 0, 3))
    client.send(client.begin_transaction(broker), "pending", ["open"])
    idle = run.enter_context(client.consumer(broker, "idle"))
    members = [client.join(run, broker, protocol, "orders") for protocol in ["classic", "consumer"]]
    for consumer in [idle, *members]:
        consumer.commit(offsets=client.positions("orders", [5, 6, 7]), asynchronous=False)


def wait_for_metadata(run, broker, number):
    """Apache Kafka applies changes of metadata after it responds, but in order. So this waits for one more change."""
    admin = AdminClient(client.settings(broker))
    entry = ConfigEntry("retention.bytes", str(number), incremental_operation=AlterConfigOpType.SET)
    topic = ConfigResource("topic", "barrier", incremental_configs=[entry])
    admin.incremental_alter_configs([topic])[topic].result()

    def visible():
        response = admin.describe_configs([topic])[topic]
        return not response.exception() and response.result()[entry.name].value == entry.value

    run.wait_for("the change of metadata is visible", visible)


def call_tool(port, broker, call):
    """Returns the exit code and the output."""
    command, _, input_words = call.removeprefix("! ").partition(" < ")
    tool, *arguments = shlex.split(command)
    server = ["--bootstrap-server", broker.address]
    arguments = arguments + server if tool == "cluster" else server + arguments
    lines = ["\t".join([f"org.apache.kafka.tools.{CLASSES[tool]}", *arguments]), *input_words.split(), ""]
    with socket.create_connection(("127.0.0.1", port), LIMIT_SECONDS) as connection:
        connection.sendall("\n".join(lines).encode())
        connection.shutdown(socket.SHUT_WR)
        code, output = connection.makefile().read().split("\n", 1)
    return int(code), re.sub(rf"\b{broker.port}\b", "PORT", output)


def comparable_lines(call, output, rules):
    """Ignores the order of lines, the width of columns, and the text that the rules for this call match."""
    lines = [" ".join(line.split()) for line in output.splitlines()]
    for rule in rules:
        if re.search(rule.get("calls", ""), call):
            lines = [re.sub(rule["ignore"], rule.get("keep", ""), line).strip() for line in lines]
    return Counter(filter(None, lines))


def differences(outputs, rules):
    """Returns a report for each call whose outputs differ."""
    reports = []
    for call, *pair in outputs:
        actual, expected = (comparable_lines(call, output, rules) for output in pair)
        lines = [f"  broker: {line}" for line in actual - expected]
        lines += [f"  Kafka:  {line}" for line in expected - actual]
        if lines:
            reports.append("\n".join([call, *lines]))
    return reports


def exercise(run):
    class_path, port = compile_java("ToolRunner", maven("tools", ARTIFACTS)), free_port()
    run.start("tools", java(class_path, "ToolRunner", port), {"ECOSYSTEM_LOG": "off"}, FOLDER)
    run.wait_for("the tool runner listens", lambda: listens(port))
    calls = [line for line in (FOLDER / "calls.txt").read_text().splitlines() if line and not line.startswith("#")]
    outputs, problems = [[call] for call in calls], []
    for name, start in [("broker", run.start_broker), ("apache-kafka", run.start_kafka)]:
        broker, transcript = start(AUTHORIZER), run.enter_context((run.folder / f"{name}.txt").open("w"))
        prepare(run, broker)
        for number, call in enumerate(calls):
            code, output = call_tool(port, broker, call)
            print(f"$ {call}\n{output}", file=transcript, flush=True)
            outputs[number].append(output)
            if code != int(call.startswith("!")):
                problems.append(f"{call}\n  {name}: exit code {code}: {output[:300]}")
            if re.search("--(create|alter|delete|add|remove|execute)", call):
                wait_for_metadata(run, broker, number)
    rules = tomllib.loads((FOLDER / "differences.toml").read_text())
    problems += differences(outputs, rules["variable"] + rules["allowed"])
    check(not problems, "unexpected results:\n" + "\n".join(problems))
    return f"{len(calls)} calls; {len(differences(outputs, rules['variable']))} with an allowed difference"
