// @confluentinc/schemaregistry. Its serializers for Avro and JSON take no schema, so they use the latest version.
import { createFileRegistry, createMutableRegistry, fromBinary, fromJson } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import confluent from "@confluentinc/schemaregistry";
import { descriptorSet, login, schemas, task } from "./task.js";

const { VALUE } = confluent.SerdeType;
const client = new confluent.SchemaRegistryClient({
  baseURLs: [task.registry],
  basicAuthCredentials: login && { credentialsSource: "USER_INFO", userInfo: `${login.username}:${login.password}` },
});

export async function serialize(topic, schemaType, value) {
  if (schemaType === "PROTOBUF") {
    const Order = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet())).getMessage("shop.Order");
    const settings = { autoRegisterSchemas: true, registry: createMutableRegistry(Order) };
    return new confluent.ProtobufSerializer(client, VALUE, settings).serialize(topic, fromJson(Order, value));
  }
  const { order, customer, name, subject } = schemas(schemaType);
  await client.register(subject, { schemaType, schema: customer });
  const version = await client.getVersion(subject, { schemaType, schema: customer });
  await client.register(`${topic}-value`, { schemaType, schema: order, references: [{ name, subject, version }] });
  const Serializer = schemaType === "AVRO" ? confluent.AvroSerializer : confluent.JsonSerializer;
  return new Serializer(client, VALUE, { useLatestVersion: true }).serialize(topic, value);
}

export async function deserialize(topic, schemaType, message) {
  const { AvroDeserializer: AVRO, ProtobufDeserializer: PROTOBUF, JsonDeserializer: JSON } = confluent;
  const deserializer = new { AVRO, PROTOBUF, JSON }[schemaType](client, VALUE, {});
  return withoutTypeNames(await deserializer.deserialize(topic, message.value, message.headers));
}

const withoutTypeNames = (value) => JSON.parse(JSON.stringify(value, (key, part) => (key === "$typeName" ? undefined : part)));
