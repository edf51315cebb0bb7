// Runs the calls of libraries.py with KafkaJS. Each is a line of words, and so is its result.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const { Kafka, logLevel } = createRequire(new URL("../../target/e2e/doctor/", import.meta.url))("kafkajs");
const PATIENCE_MS = 120_000;
const clients = new Map();

function configure(words) {
  const settings = Object.fromEntries(words.map((word) => word.split("=")));
  return { settings, kafka: new Kafka({ brokers: [settings["bootstrap.servers"]], logLevel: logLevel.NOTHING }) };
}

const methods = {
  async consumer(client, topic, ...words) {
    const { settings, kafka } = configure(words);
    client.group = settings["group.id"];
    client.received = [];
    client.next = new Map();
    client.consumer = kafka.consumer({ groupId: client.group, maxWaitTimeInMs: 100 });
    await client.consumer.connect();
    await client.consumer.subscribe({ topic, fromBeginning: true });
    // KafkaJS rejoins when a partition moves, and then delivers the uncommitted records again.
    const eachMessage = async ({ partition, message }) => {
      if (Number(message.offset) < client.next.get(partition)) return;
      client.next.set(partition, Number(message.offset) + 1);
      client.received.push(message.value.toString());
    };
    await client.consumer.run({ autoCommit: false, eachMessage });
  },
  async producer(client, _topic, ...words) {
    const { settings, kafka } = configure(words);
    client.producer = kafka.producer({ transactionalId: settings["transactional.id"], idempotent: true, maxInFlightRequests: 1 });
    await client.producer.connect();
    // The first transaction takes over the id, and so fences its former owner.
    client.transaction = await client.producer.transaction();
  },
  async poll({ received }, ...last) {
    const deadline = Date.now() + PATIENCE_MS;
    while (!last.every((value) => received.includes(value))) {
      if (Date.now() > deadline) throw new Error(`the consumer has read only ${received}`);
      await sleep(10);
    }
    return received.splice(0, Math.max(...last.map((value) => received.indexOf(value))) + 1);
  },
  seek({ consumer, next }, topic, offset) {
    next.clear();
    consumer.seek({ topic, partition: 0, offset });
  },
  mark: ({ consumer }, topic, offset) => consumer.commitOffsets([{ topic, partition: 0, offset }]),
  close: ({ consumer }) => consumer.disconnect(),
  async write(client, topic, ...values) {
    if (!client.transaction.isActive()) client.transaction = await client.producer.transaction();
    await client.transaction.send({ topic, messages: values.map((value) => ({ value })) });
  },
  offsets({ transaction }, consumer, topic, ...offsets) {
    const partitions = offsets.map((offset, partition) => ({ partition, offset }));
    return transaction.sendOffsets({ consumerGroupId: clients.get(consumer).group, topics: [{ topic, partitions }] });
  },
  commit: ({ transaction }) => transaction.commit(),
  abort: ({ transaction }) => transaction.abort(),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [method, name, ...words] = line.split(" ");
  if (method === "consumer" || method === "producer") clients.set(name, {});
  try {
    const result = await methods[method](clients.get(name), ...words);
    console.log("ok", ...(method === "poll" ? result : []));
  } catch (error) {
    console.log("error", String(error).replaceAll("\n", " "));
  }
}
