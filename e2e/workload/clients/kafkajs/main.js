// The workload with KafkaJS. It has no pipeline.

import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const [bootstrap, name, activities] = process.argv.slice(2);
const input = `${name}-input`;
const PARTITIONS = [0, 1, 2];
// The log of KafkaJS would go to stdout.
const logCreator = () => ({ log }) => console.error(log.timestamp, log.message, log.error ?? "");
const kafka = new kafkajs.Kafka({ brokers: bootstrap.split(","), logLevel: kafkajs.logLevel.WARN, logCreator });

// Calls the action until the process ends, whether or not it fails.
async function repeat(title, action) {
  for (;;) {
    await action().catch((error) => console.error(new Date().toISOString(), title, error.message));
    await sleep(1000);
  }
}

async function produce() {
  const producer = kafka.producer();
  await producer.connect();
  await repeat("produce", async () => {
    await producer.send({ topic: input, messages: PARTITIONS.map((partition) => ({ partition, value: "0" })) }).then(
      () => PARTITIONS.forEach((partition) => console.log("produce", String(partition))),
      (error) => console.log("failed", error.message),
    );
  });
}

async function consume(activity, topic) {
  const consumer = kafka.consumer({ groupId: `${name}-${activity}`, rackId: process.env.WORKLOAD_RACK });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ partition, message }) => console.log(`${activity} ${partition} ${message.value}`) });
}

async function transactUntilError() {
  const producer = kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1 });
  try {
    await producer.connect();
    for (;;) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: `${name}-output`, messages: PARTITIONS.map((partition) => ({ partition, value: "filler" })) });
      const topics = [{ topic: input, partitions: [{ partition: 0, offset: "0" }] }];
      await transaction.sendOffsets({ consumerGroupId: `${name}-transaction`, topics });
      await transaction.commit();
      console.log("transaction");
      await sleep(1000);
    }
  } finally {
    await producer.disconnect();
  }
}

async function administer() {
  const admin = kafka.admin();
  await admin.connect();
  await repeat("admin", async () => {
    await admin.fetchTopicMetadata({ topics: [input] });
    await admin.listGroups();
    await admin.describeGroups([`${name}-consume`]);
    console.log("admin");
  });
}

const starters = {
  produce,
  consume: () => consume("consume", input),
  quiet: () => consume("quiet", "quiet"),
  transaction: () => repeat("transaction", transactUntilError),
  admin: administer,
};
process.stdin.resume().on("end", () => process.exit(0));
await Promise.all(activities.split(",").map((activity) => starters[activity]()));
