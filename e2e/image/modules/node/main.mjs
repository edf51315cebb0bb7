// node main.mjs IMAGE: a transaction through the module.
import assert from "node:assert/strict";
import { KafkaContainer } from "@testcontainers/kafka";
import kafkajs from "kafkajs";

const begun = performance.now();
await using container = await new KafkaContainer(process.argv[2]).start();
const kafka = new kafkajs.Kafka({ brokers: [`${container.getHost()}:${container.getMappedPort(9093)}`], logLevel: kafkajs.logLevel.NOTHING });

const producer = kafka.producer({ transactionalId: "check", idempotent: true });
await producer.connect();
const transaction = await producer.transaction();
await transaction.send({ topic: "orders", messages: [{ value: "book" }] });
await transaction.commit();
console.log(`Node: committed after ${Math.round(performance.now() - begun)} ms`);

const consumer = kafka.consumer({ groupId: "check", maxWaitTimeInMs: 100 });
await consumer.subscribe({ topic: "orders", fromBeginning: true });
const { promise, resolve } = Promise.withResolvers();
await consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) });
assert.equal(await promise, "book");
await Promise.all([producer.disconnect(), consumer.disconnect()]);
