// Loads schemas in both npm clients. Each line of the input has the texts and the descriptors of a schema and of its
// imports, and a payload of its first message.
import assert from "node:assert";
import { Buffer } from "node:buffer";
import process from "node:process";
import { createInterface } from "node:readline";
import protobufSerde from "@confluentinc/schemaregistry/dist/serde/protobuf.js";
import kafkajs from "@kafkajs/confluent-schema-registry/dist/ProtoSchema.js";

// Stands for the registry: the schema has the id 1, and an import has its name as its subject.
function registry({ serialized, imports }) {
  const references = imports.map(({ name }) => ({ name, subject: name, version: 1 }));
  return {
    config: () => ({}),
    getBySubjectAndId: async () => ({ schema: serialized, schemaType: "PROTOBUF", references }),
    getSchemaMetadata: async (subject) => ({ schema: imports.find(({ name }) => name === subject).serialized }),
  };
}

let count = 0;
for await (const line of createInterface({ input: process.stdin })) {
  const schema = JSON.parse(line);
  const client = registry(schema);
  const deserializer = new protobufSerde.ProtobufDeserializer(client, "VALUE", { subjectNameStrategyType: "TOPIC" });
  const payload = Buffer.from(schema.payload, "base64");
  const message = await deserializer.deserialize("topic", Buffer.concat([Buffer.from([0, 0, 0, 0, 1]), payload]));
  assert.equal(message.$typeName, schema.name);
  const referencedSchemas = schema.imports.map(({ text }) => ({ schema: text }));
  const parsed = new kafkajs.default({ schema: schema.text }, { referencedSchemas });
  assert.equal(parsed.message.fullName, `.${schema.name}`);
  // This client has no built-in files, so it cannot read a field of such a type.
  if (!/ \.(google|confluent)\./.test(schema.text)) parsed.message.decode(payload.subarray(1));
  count += 1;
}
process.stdout.write(`${count}\n`);
