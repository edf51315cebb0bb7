"""MirrorMaker's properties in docs/guide/migrating.md bring a topic to Kafka with its settings, whichever keys it has."""

import json
import re

import connect
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from harness import client
from harness.checks import check, equal
from harness.packages import ROOT, java
from harness.processes import free_port, write_properties

TOPIC = "with-all-keys"
KEPT = {"retention.ms": "-1", "max.message.bytes": "2000000"}


def settings_of(broker, topic: str) -> dict[str, str]:
    admin = AdminClient(client.settings(broker))
    [future] = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return {name: entry.value for name, entry in future.result().items()}


def check_recipe(run, ottla, kafka, class_path: str) -> None:
    client.create_topics(kafka, "plain")
    run.wait_for("Kafka has the topic", lambda: "plain" in AdminClient(client.settings(kafka)).list_topics().topics)
    of_kafka = settings_of(kafka, "plain")
    keys = json.loads(run.complete("keys", [run.binary, "config", "--topic", "--json"]))
    unknown = {key["name"]: key["default"] for key in keys if key["name"] not in of_kafka}
    check("ottla.write.path" in unknown, f"the keys that Kafka lacks: {unknown}")
    admin = AdminClient(client.settings(ottla))
    admin.create_topics([NewTopic(TOPIC, client.PARTITIONS, 1, config=unknown | KEPT)])[TOPIC].result()
    values = client.numbered("event", 0, 30)
    client.produce(ottla, TOPIC, values)

    recipe = re.search("```properties\n(clusters = .*?)```", (ROOT / "docs/guide/migrating.md").read_text(), re.DOTALL)[1]
    recipe = recipe.replace("ottla:9092", ottla.address).replace("kafka:9092", kafka.address)
    # The guide assumes three brokers.
    local = {f"{prefix}replication.factor": 1 for prefix in ["", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic."]}
    local |= {f"{alias}.{key}": value for alias in ["ottla", "kafka"] for key, value in connect.WORKER_SETTINGS.items()}
    local |= {"listeners": f"http://127.0.0.1:{free_port()}", "topics": TOPIC}
    properties = write_properties(run.folder / "moving-back.properties", local)
    properties.write_text(properties.read_text() + recipe)
    run.start("moving-back", java(class_path, "org.apache.kafka.connect.mirror.MirrorMaker", properties))
    client.wait_for_values(run, kafka, TOPIC, values)
    copied = settings_of(kafka, TOPIC)
    equal({name: copied[name] for name in KEPT}, KEPT, "the settings on Kafka")
