"""Transactional listeners of Spring Kafka throw after they have sent. Their output must appear exactly once."""

from harness import client
from harness.checks import check, exactly_once
from harness.packages import SLF4J_2_BINDING, compile_java, java, maven

ARTIFACTS = ["org.springframework.kafka:spring-kafka:4.2.1", SLF4J_2_BINDING]


def verify(run, broker, class_path, protocol):
    source, output, dead_letters = protocol, f"{protocol}-out", f"{protocol}-dlt"
    client.create_topics(broker, source, output, dead_letters)
    transient, poison = client.numbered("transient", 0, 6), client.numbered("poison", 0, 3)
    values = client.numbered("order", 0, 30) + transient + poison + client.numbered("order", 30, 60)
    client.produce(broker, source, values)
    application = run.start(protocol, java(class_path, "SpringApplication", broker.address, protocol))
    ends = [len(values) // client.PARTITIONS] * client.PARTITIONS
    run.wait_for("committed offsets", lambda: client.committed_offsets(broker, protocol, source), ends)
    for topic, expected in [(output, [value for value in values if value not in poison]), (dead_letters, poison)]:
        client.wait_for_values(run, broker, topic, expected)
        exactly_once(client.read(broker, topic), expected, topic)
    application.kill()
    aborted = client.count_aborted(broker, output)
    check(aborted >= len(transient + poison), f"{output} has only {aborted} aborted records")
    return f"{protocol}: {len(values)} records exactly once, {aborted} aborted"


def exercise(run):
    class_path = compile_java("SpringApplication", maven("spring", ARTIFACTS))
    broker = run.start_broker()
    return "; ".join(verify(run, broker, class_path, protocol) for protocol in ["classic", "consumer"])
