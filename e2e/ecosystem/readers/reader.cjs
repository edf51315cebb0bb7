// Reads the topic `table` in a group with KafkaJS, and prints a line for each Fetch.
const { Kafka } = require("kafkajs");

async function main() {
  const consumer = new Kafka({ brokers: [process.argv[2]] }).consumer({ groupId: "kafkajs" });
  consumer.on(consumer.events.FETCH_START, () => console.log("fetch"));
  await consumer.subscribe({ topic: "table", fromBeginning: true });
  await consumer.run({ eachMessage: async () => {} });
}

main();
