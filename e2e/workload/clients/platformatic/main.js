// The workload with @platformatic/kafka. It only produces and consumes. An error of the consumer's stream ends it.

import { setTimeout as sleep } from "node:timers/promises";
import { Consumer, Producer } from "@platformatic/kafka";

const [bootstrap, name, activities] = process.argv.slice(2);
const topic = `${name}-input`;
const PARTITIONS = [0, 1, 2];
const options = { clientId: name, bootstrapBrokers: bootstrap.split(",") };

async function produce() {
  const producer = new Producer(options);
  for (;;) {
    await producer.send({ messages: PARTITIONS.map((partition) => ({ topic, partition, value: Buffer.from("0") })) }).then(
      () => PARTITIONS.forEach((partition) => console.log(`produce ${partition}`)),
      (error) => {
        console.log("failed", error.message);
        console.error(error);
      },
    );
    await sleep(1000);
  }
}

async function consume() {
  const consumer = new Consumer({ ...options, groupId: `${name}-consume`, clientRack: process.env.WORKLOAD_RACK });
  for await (const { partition, value } of await consumer.consume({ topics: [topic], mode: "committed", fallbackMode: "earliest" })) {
    console.log(`consume ${partition} ${value}`);
  }
}

const starters = { produce, consume };
process.stdin.resume().on("end", () => process.exit(0));
await Promise.all(activities.split(",").map((activity) => starters[activity]()));
