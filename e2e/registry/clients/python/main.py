"""The serializers of confluent-kafka. ../../README.md describes the task and the output."""

import importlib
import json
import os
import sys
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format

SCHEMAS = Path(__file__).resolve().parents[2] / "schemas"
TASK = json.loads(sys.argv[2])
REVISION = SCHEMAS / TASK["revision"]
VALUE = json.loads((REVISION / "value.json").read_text(encoding="utf-8"))
sys.path.insert(0, str(Path(sys.argv[1]) / TASK["revision"]))
Order = importlib.import_module("order_pb2").Order

KAFKA = {"bootstrap.servers": TASK["bootstrap"]}
REGISTRY = {"url": TASK["registry"]}
if "E2E_USER" in os.environ:
    user, password, authority = (os.environ[name] for name in ("E2E_USER", "E2E_PASSWORD", "E2E_CA"))
    KAFKA |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "ssl.ca.location": authority}
    KAFKA |= {"sasl.username": user, "sasl.password": password}
    REGISTRY |= {"basic.auth.user.info": f"{user}:{password}", "ssl.ca.location": authority}
registry = SchemaRegistryClient(REGISTRY)


def order_schema(schema_type, ending, reference_name):
    subject = f"customer.{ending}"
    customer = Schema((SCHEMAS / subject).read_text(), schema_type)
    registry.register_schema(subject, customer)
    reference = SchemaReference(reference_name, subject, registry.lookup_schema(subject, customer).version)
    return Schema((REVISION / f"order.{ending}").read_text(), schema_type, [reference])


def serialize(schema_type, context):
    conf = {"schema.id.serializer": header_schema_id_serializer} if TASK["client"] == "python-headers" else None
    if schema_type == "AVRO":
        return AvroSerializer(registry, order_schema("AVRO", "avsc", "shop.Customer"), conf=conf)(VALUE, context)
    if schema_type == "JSON":
        return JSONSerializer(order_schema("JSON", "json", "customer.json"), registry, conf=conf)(VALUE, context)
    return ProtobufSerializer(Order, registry, conf)(json_format.ParseDict(VALUE, Order()), context)


def deserialize(schema_type, message):
    context = SerializationContext(message.topic(), MessageField.VALUE, message.headers())
    if schema_type == "AVRO":
        return AvroDeserializer(registry)(message.value(), context)
    if schema_type == "JSON":
        return JSONDeserializer(None, schema_registry_client=registry)(message.value(), context)
    return json_format.MessageToDict(ProtobufDeserializer(Order, schema_registry_client=registry)(message.value(), context))


def send(producer, topic, value, headers=None):
    """Returns "produced", or the name of the broker's error."""
    errors = []
    producer.produce(topic, value, headers=headers, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    return errors[0].name() if errors[0] else "produced"


def produce():
    producer = Producer(KAFKA)
    results = {}
    for topic, schema_type in TASK["topics"].items():
        context = SerializationContext(topic, MessageField.VALUE, [])
        try:
            value = serialize(schema_type, context)
        except SchemaRegistryError as error:
            print(error, file=sys.stderr)
            results[topic] = error.http_status_code
            continue
        has_guid = [name for name, _ in context.headers] == ["__value_schema_id"]
        assert has_guid == (TASK["client"] == "python-headers"), context.headers
        results[topic] = send(producer, topic, value, context.headers)
    return results


def consume():
    consumer = Consumer(KAFKA | {"group.id": "python", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in TASK["topics"]])
    results = {topic: [] for topic in TASK["topics"]}
    while any(len(values) < TASK["records"] for values in results.values()):
        message = consumer.poll(60)
        assert message is not None, f"only these records have arrived: {results}"
        if message.error():
            raise KafkaException(message.error())
        results[message.topic()].append(deserialize(TASK["topics"][message.topic()], message))
    consumer.close()
    return results


def validate():
    """Creates topics that validate their values, and sends good and bad records to each."""
    admin = AdminClient(KAFKA)
    topics = [NewTopic(topic, 1, config={"confluent.value.schema.validation": "true"}) for topic in TASK["topics"]]
    for future in admin.create_topics(topics).values():
        future.result(60)
    other_id = registry.register_schema("other-value", Schema('"string"', "AVRO"))
    producer = Producer(KAFKA)
    results = {}
    for topic, schema_type in TASK["topics"].items():
        context = SerializationContext(topic, MessageField.VALUE, [])
        good = serialize(schema_type, context)
        results[topic] = {
            "serialized": send(producer, topic, good, context.headers),
            "plain text": send(producer, topic, b"plain text"),
            "unknown id": send(producer, topic, b"\0\x7f\xff\xff\xff\0"),
            "id of another subject": send(producer, topic, b"\0" + other_id.to_bytes(4, "big") + b"\0"),
            "serialized, afterwards": send(producer, topic, good, context.headers),
        }
    return results


print(json.dumps({"produce": produce, "consume": consume, "validate": validate}[TASK["action"]]()))
