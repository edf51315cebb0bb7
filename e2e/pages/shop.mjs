// Sample data, written by a stock client: orders, a group that is behind, and a transaction that stays open.
import kafkajs from "kafkajs";

const options = { createPartitioner: kafkajs.Partitioners.DefaultPartitioner };

export function order(id) {
  const customer = ["ada", "grace", "edsger", "barbara", "leslie"][id % 5];
  const value = { order: id, customer, total: ((id * 7919) % 20000) / 100, paid: id % 4 > 0, items: ["ink", "paper"] };
  return { key: `order-${id}`, value: JSON.stringify(value), headers: { source: id % 3 ? "web" : "app" } };
}

export async function openShop({ bootstrap }) {
  const kafka = new kafkajs.Kafka({ brokers: [bootstrap], clientId: "shop", connectionTimeout: 30000, logLevel: kafkajs.logLevel.NOTHING });
  const [admin, producer] = [kafka.admin(), kafka.producer(options)];
  const checkout = kafka.producer({ ...options, idempotent: true, transactionalId: "checkout-7", transactionTimeout: 900000 });
  await Promise.all([admin, producer, checkout].map((client) => client.connect()));
  const topics = [
    { topic: "orders", numPartitions: 3, configEntries: [{ name: "retention.ms", value: "86400000" }] },
    { topic: "payments", numPartitions: 2 },
    { topic: "customers", numPartitions: 1, configEntries: [{ name: "cleanup.policy", value: "compact" }] },
  ];
  await admin.createTopics({ topics });
  const now = Date.now();
  await producer.send({ topic: "orders", messages: Array.from({ length: 60 }, (_, id) => ({ ...order(id), timestamp: now - 60 + id })) });
  for (const isLast of [false, true]) {
    const transaction = await checkout.transaction();
    await transaction.send({ topic: "payments", messages: [1, 2, 3].map((id) => ({ ...order(id), partition: 0 })) });
    if (isLast) break;
    const offsets = [{ topic: "orders", offset: "5" }, { topic: "payments", offset: "4" }];
    const topics = offsets.map(({ topic, offset }) => ({ topic, partitions: [{ partition: 0, offset }] }));
    await transaction.sendOffsets({ consumerGroupId: "billing", topics });
    await transaction.commit();
  }
  return { kafka, admin, producer };
}
