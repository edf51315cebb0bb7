"""Scenarios of quotas, loggers, client metrics and the tools for a cluster."""

import json
import os
import re
from urllib.request import ProxyHandler, build_opener

from confluent_kafka import Producer

from contract import Cannot, check, equal, until
from runner import ADMIN, ADMIN_PASSWORD, CA, FOLDER, LIMIT_SECONDS, address, certificate_user


def quotas():
    configs = "kafka-configs --entity-type users --entity-name admin --entity-type clients --entity-name slow"
    ADMIN.run(f"{configs} --alter --add-config producer_byte_rate=1000,request_percentage=200")
    # One record exceeds the quota of all eleven windows.
    ADMIN.run(
        "kafka-producer-perf-test --topic limited --num-records 1 --throughput -1 --record-size 12000 --print-metrics"
        " --command-property client.id=slow",
        r"^producer-metrics:produce-throttle-time-max:\S+ +: [1-9]",
    )
    ADMIN.run(f"{configs} --alter --delete-config producer_byte_rate")
    ADMIN.run(f"{configs} --describe", "'admin', client-id 'slow' are request_percentage=200.0", absent="producer_byte_rate")
    ADMIN.run("kafka-configs --entity-type ips --entity-name 192.0.2.1 --alter --add-config connection_creation_rate=7")
    ADMIN.run("kafka-configs --entity-type ips --describe", "'192.0.2.1' are connection_creation_rate=7.0")


def broker_loggers():
    def allowed_operations():
        return re.findall(r"DEBUG.*User:CN=carol.*audited", (FOLDER / "server.log").read_text())

    configs = "kafka-configs --entity-type broker-loggers --entity-name 1"
    carol = certificate_user("carol")
    ADMIN.run("kafka-acls --add --allow-principal User:CN=carol --operation All --topic audited")
    carol.run("kafka-topics --create --topic audited")
    ADMIN.run(f"{configs} --alter --add-config kafka.authorizer.logger=DEBUG")
    ADMIN.run(f"{configs} --describe", " root=INFO", " kafka.authorizer.logger=DEBUG")
    equal(allowed_operations(), [], "allowed operations that were logged at level INFO")
    carol.run("kafka-topics --describe --topic audited")
    until("an allowed operation is logged at level DEBUG", allowed_operations)

    ADMIN.run(f"{configs} --alter --add-config root=LOUD", "InvalidConfigurationException", fails=True)
    ADMIN.run(f"{configs} --alter --delete-config kafka.authorizer.logger")
    ADMIN.run(f"{configs} --describe", " kafka.authorizer.logger=INFO")


def client_metrics():
    settings = "--metrics org.apache.kafka.consumer. --interval 2000 --match client_id=reader.*"
    ADMIN.run(f"kafka-client-metrics --alter --name readers {settings}")
    ADMIN.run("kafka-client-metrics --list", "^readers$")
    described = ["metrics=org.apache.kafka.consumer.", "interval.ms=2000", r"match=client_id=reader\.\*"]
    ADMIN.run("kafka-client-metrics --describe --name readers", *described)
    ADMIN.run("kafka-client-metrics --delete --name readers")
    ADMIN.run("kafka-client-metrics --list", absent="readers")


def telemetry():
    url = os.environ.get("TOOLS_METRICS")
    if not url:
        raise Cannot("Apache Kafka needs a plugin to receive metrics")

    def await_metrics(client_id):
        def has_series():
            with build_opener(ProxyHandler({})).open(url) as response:
                lines = response.read().decode().splitlines()
            parts = ["ottla_client_metric{", 'name="org.apache.kafka.producer.', f'client_id="{client_id}"']
            return any(all(part in line for part in parts) for line in lines)

        until(f"/metrics has a series of {client_id}", has_series, pause=0.2, seconds=LIMIT_SECONDS)

    ADMIN.run("kafka-client-metrics --alter --name writers --metrics org.apache.kafka.producer. --interval 1000")
    load = "--topic measured --num-records 100000 --throughput 10 --record-size 10"
    with ADMIN.in_background(f"kafka-producer-perf-test {load} --command-property client.id=java"):
        await_metrics("java")

    login = {"sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": ADMIN_PASSWORD}
    listener = {"bootstrap.servers": address("SASL_SSL"), "security.protocol": "SASL_SSL", "ssl.ca.location": str(CA)}
    producer = Producer(listener | login | {"client.id": "librdkafka"})
    producer.produce("measured", b"record")
    equal(producer.flush(LIMIT_SECONDS), 0, "records that librdkafka did not send")
    await_metrics("librdkafka")
    ADMIN.run("kafka-client-metrics --delete --name writers")


def cluster():
    ADMIN.run("kafka-console-producer --sync --topic placed", stdin="record\n")
    election = "kafka-leader-election --election-type preferred --topic placed --partition"
    ADMIN.run(f"{election} 0", "Valid replica already elected for partitions placed-0")
    ADMIN.run(f"{election} 9", "UnknownTopicOrPartitionException", fails=True)

    plan = {"version": 1, "partitions": [{"topic": "placed", "partition": 0, "replicas": [1]}]}
    (FOLDER / "plan.json").write_text(json.dumps(plan))
    ADMIN.run("kafka-reassign-partitions --execute --reassignment-json-file plan.json", "Successfully started")
    ADMIN.run("kafka-reassign-partitions --verify --reassignment-json-file plan.json", "placed-0 is completed")
    ADMIN.run("kafka-reassign-partitions --list", "No partition reassignments found")

    ADMIN.run("kafka-features describe", r"Feature: transaction.version\s.*FinalizedVersionLevel: 2\s")
    ADMIN.run("kafka-features upgrade --feature transaction.version=2", "transaction.version was upgraded to 2")
    ADMIN.run("kafka-features upgrade --feature transaction.version=99", "Could not upgrade", fails=True)
    ADMIN.run("kafka-metadata-quorum describe --status", r"^LeaderId: +1$", r'^CurrentVoters: +\[\{"id": 1,')
    ADMIN.run("kafka-metadata-quorum describe --replication", r"^1\s.*Leader")

    output = ADMIN.run("kafka-log-dirs --describe --topic-list placed")
    partitions = json.loads(output.splitlines()[-1])["brokers"][0]["logDirs"][0]["partitions"]
    equal(sorted(row["partition"] for row in partitions), ["placed-0", "placed-1", "placed-2"], "partitions")
    check(any(row["size"] > 0 for row in partitions), f"no partition contains the record: {partitions}")
