// The two registry clients of npm, with kafkajs for the records. ../../README.md describes the task and the output.
import { readFileSync } from "node:fs";
import kafkajs from "kafkajs";
import { login, task, value } from "./task.js";

const { serialize, deserialize } = await import(`./${task.client}.js`);
const security = login && {
  ssl: { ca: readFileSync(process.env.E2E_CA) },
  sasl: { mechanism: "scram-sha-512", ...login },
};
const kafka = new kafkajs.Kafka({ brokers: task.bootstrap.split(","), logLevel: kafkajs.logLevel.NOTHING, ...security });

async function produce() {
  const producer = kafka.producer();
  await producer.connect();
  const results = {};
  for (const [topic, type] of Object.entries(task.topics)) {
    let bytes;
    try {
      bytes = await serialize(topic, type, value);
    } catch (error) {
      if (!error.status) throw error;
      console.error(error.message);
      results[topic] = error.status;
      continue;
    }
    await producer.send({ topic, messages: [{ value: bytes }] });
    results[topic] = "produced";
  }
  await producer.disconnect();
  return results;
}

async function consume() {
  const topics = Object.keys(task.topics);
  const consumer = kafka.consumer({ groupId: `${task.client}-${process.pid}`, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topics, fromBeginning: true });
  // kafkajs rejoins its group when a partition moves to another node, and then reads from the beginning, because
  // nothing is committed. A record that is stored twice has two offsets, so it still appears twice.
  const records = new Map();
  await new Promise((resolve, reject) => {
    const eachMessage = async (record) => {
      records.set(`${record.topic} ${record.partition} ${record.message.offset}`, record);
      if (records.size === topics.length * task.records) resolve();
    };
    consumer.run({ eachMessage, autoCommit: false }).catch(reject);
  });
  await consumer.disconnect();
  const results = Object.fromEntries(topics.map((topic) => [topic, []]));
  for (const { topic, message } of records.values()) {
    results[topic].push(await deserialize(topic, task.topics[topic], message));
  }
  return results;
}

console.log(JSON.stringify(await { produce, consume }[task.action]()));
