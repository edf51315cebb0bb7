// The task of this run, and the schemas of its revision.
import { readFileSync } from "node:fs";

export const task = JSON.parse(process.argv[3]);
export const login = process.env.E2E_USER && { username: process.env.E2E_USER, password: process.env.E2E_PASSWORD };

const read = (path) => readFileSync(new URL(`../../schemas/${path}`, import.meta.url), "utf8");
export const value = JSON.parse(read(`${task.revision}/value.json`));

/** The output of protoc for the order, with its imports. */
export const descriptorSet = () => readFileSync(`${process.argv[2]}/${task.revision}/order.binpb`);

/** The texts of the order and of the customer, and the name and the subject by which the order refers to the customer. */
export function schemas(type) {
  const subject = `customer.${{ AVRO: "avsc", PROTOBUF: "proto", JSON: "json" }[type]}`;
  return {
    order: read(`${task.revision}/${subject.replace("customer", "order")}`),
    customer: read(subject),
    name: type === "AVRO" ? "shop.Customer" : subject,
    subject,
  };
}
