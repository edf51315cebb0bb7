// Sample schemas, and records that are encoded by hand after the specifications of Avro and Protobuf.
import assert from "node:assert/strict";
import kafkajs from "kafkajs";

const ADDRESS = { type: "record", name: "Address", namespace: "post", fields: [{ name: "name", type: "string" }, { name: "city", type: "string" }] };
const FIELDS = [{ name: "number", type: "long" }, { name: "to", type: "post.Address" }, { name: "tags", type: { type: "array", items: "string" } }];
const NOTE = { name: "note", type: ["null", "string"], default: null };

const bytes = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const framed = (id, ...parts) => bytes([0, 0, 0, 0, id], ...parts);
const avroString = (text) => bytes([2 * text.length], text);

export async function openRegistry({ bootstrap, url }) {
  async function call(method, path, body) {
    const answer = await fetch(`${url}/registry${path}`, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
    const json = await answer.json();
    assert.ok(answer.ok, JSON.stringify(json));
    return json;
  }
  const register = async (subject, body) => (await call("POST", `/subjects/${subject}/versions`, body)).id;
  const references = [{ name: "post.Address", subject: "post.Address", version: 1 }];
  const letter = (fields) => ({ schema: JSON.stringify({ type: "record", name: "Letter", namespace: "post", fields }), references });
  const parcel = (type) => ({ schemaType: "PROTOBUF", schema: `syntax = "proto3"; message Parcel { ${type} grams = 1; string to = 2; }` });

  await register("post.Address", { schema: JSON.stringify(ADDRESS) });
  const key = await register("letters-key", { schema: '"string"' });
  const first = await register("letters-value", letter(FIELDS));
  const second = await register("letters-value", letter([...FIELDS, NOTE]));
  const protobuf = await register("parcels-value", parcel("int32"));
  await call("PUT", "/config/parcels-value", { compatibility: "NONE" });
  await register("parcels-value", parcel("double"));
  await call("PUT", "/config/parcels-value", { compatibility: "FULL" });
  await register("telegrams-value", { schemaType: "JSON", schema: '{"type":"object","properties":{"text":{"type":"string"}}}' });
  await call("DELETE", "/subjects/telegrams-value");

  const kafka = new kafkajs.Kafka({ brokers: [bootstrap], connectionTimeout: 30000, logLevel: kafkajs.logLevel.NOTHING });
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await Promise.all([admin.connect(), producer.connect()]);
  await admin.createTopics({ topics: ["letters", "parcels"].map((topic) => ({ topic, numPartitions: 1 })) });
  const ada = bytes(avroString("Ada"), avroString("London"));
  const values = [
    framed(first, [2], ada, [0]),
    framed(second, [0xd8, 4], ada, [4], avroString("air"), avroString("signed"), [0, 2], avroString("fragile")),
    framed(second, [6], ada.subarray(0, 7)),
    bytes([0x89], "PNG\r\n\x1a\n\0\0\0\rIHDR", [0, 0, 1, 0, 0, 0, 1, 0, 8, 6, 0, 0, 0], "and the rest of a picture"),
  ];
  await producer.send({ topic: "letters", messages: values.map((value, index) => ({ key: framed(key, avroString(`letter-${index}`)), value })) });
  await producer.send({ topic: "parcels", messages: [{ value: framed(protobuf, [0, 8, 0x96, 1, 0x12, 3], "Ada") }] });
  await Promise.all([admin.disconnect(), producer.disconnect()]);
}
