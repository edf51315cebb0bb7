// @kafkajs/confluent-schema-registry.
import { SchemaRegistry } from "@kafkajs/confluent-schema-registry";
import { login, schemas, task } from "./task.js";

const registry = new SchemaRegistry({ host: task.registry, auth: login });

export async function serialize(topic, type, value) {
  const { order, customer, name, subject } = schemas(type);
  const registered = await registry.register({ type, schema: customer }, { subject });
  // The client has no call that returns the version of an id.
  let version = 1;
  while ((await registry.getRegistryId(subject, version)) !== registered.id) version += 1;
  const references = [{ name, subject, version }];
  const { id } = await registry.register({ type, schema: order, references }, { subject: `${topic}-value` });
  return registry.encode(id, value);
}

export const deserialize = (_topic, _type, message) => registry.decode(message.value);
