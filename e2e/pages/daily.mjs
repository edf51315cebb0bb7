// Daily work in the console of a secured broker below a path prefix: as an administrator, and as a user who may only read.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import axe from "axe-core";
import kafkajs from "kafkajs";
import { findFaults } from "./faults.mjs";
import { check, startBroker } from "./harness.mjs";
import { openShop } from "./shop.mjs";

const folder = mkdtempSync(join(tmpdir(), "ottla-daily-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

const settings = {
  // The sample data is written without a login, by a super user.
  listeners: "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin-secret" user_reader="reader-secret";',
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS;User:admin",
  "ottla.history.ms": "3600000",
  "ottla.http.path.prefix": "/tools/ottla",
};
const flags = Object.entries(settings).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
const broker = await startBroker("--data", join(folder, "data"), ...flags);
const url = `${broker.url}/tools/ottla`;
const { kafka, admin, producer } = await openShop(broker);

await admin.createTopics({ topics: ["letters", "failed", "old"].map((topic) => ({ topic, numPartitions: 1 })) });
const origin = { "__connect.errors.topic": "customers", "__connect.errors.partition": "0" };
await producer.send({ topic: "failed", messages: ["=SUM(A1)", "second"].map((value) => ({ key: value, value, headers: origin })) });
await producer.send({ topic: "old", messages: [{ value: "still here" }] });
await admin.deleteTopics({ topics: ["old"] });
await admin.setOffsets({ groupId: "audit", topic: "failed", partitions: [{ partition: 0, offset: "1" }] });
const schema = JSON.stringify({ type: "record", name: "Letter", fields: [{ name: "to", type: "string" }] });
const authorization = `Basic ${Buffer.from("admin:admin-secret").toString("base64")}`;
const headers = { authorization, "content-type": "application/json" };
assert.ok((await fetch(`${url}/registry/subjects/letters-value/versions`, { method: "POST", headers, body: JSON.stringify({ schema }) })).ok);

const { AclOperationTypes: Operation, AclPermissionTypes: Permission, AclResourceTypes: Resource, ResourcePatternTypes: Pattern } = kafkajs;
const reading = { principal: "User:reader", host: "*", permissionType: Permission.ALLOW, resourcePatternType: Pattern.LITERAL, operation: Operation.READ };
const readable = ["letters", "failed"].map((resourceName) => ({ ...reading, resourceType: Resource.TOPIC, resourceName }));
await admin.createAcls({ acl: [...readable, { ...reading, resourceType: Resource.GROUP, resourceName: "audit" }] });

const text = (page) => page.locator("main").innerText();
const firstColumn = (page) => page.locator("tbody tr td:first-child").allInnerTexts();

// Clicks links and buttons in turn; each leads to a page below the prefix.
async function follow(page, ...names) {
  for (const name of names) {
    await Promise.all([page.waitForEvent("load"), page.click(`main :is(a, button):text-is("${name}"):visible`)]);
    assert.ok(page.url().startsWith(`${url}/`), page.url());
  }
}

async function openAs(page, user, path) {
  await page.goto(url + path);
  await page.fill("[name=user]", user);
  await page.fill("[name=password]", `${user}-secret`);
  await follow(page, "Log in");
}

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent("download"), page.click(`button:text-is("${name}")`)]);
  return readFileSync(await file.path(), "utf8");
}

await check("a message is published with the schema of its topic", {}, async (page) => {
  await openAs(page, "admin", "/topics/letters/messages");
  await follow(page, "Publish message");
  await page.fill("[name=value]", '{"to": "Ada"}');
  await follow(page, "Review");
  assert.match(await text(page), /encoded as AVRO with letters-value:1/);
  await follow(page, "Publish message");
  assert.match(await page.innerText("summary"), /\{"to":"Ada"\}\s+AVRO/);
  assert.equal((await page.context().cookies())[0].path, "/tools/ottla");
});

await check("dead letters are redriven", {}, async (page) => {
  await openAs(page, "admin", "/topics/failed/messages");
  await page.click("button:text-is('Select all')");
  await follow(page, "Republish selected", "Review", "Republish messages");
  assert.equal(page.url(), `${url}/topics/customers/messages?sent=2&other_topics=0`);
  assert.match(await text(page), /2 messages sent to customers/);
  assert.deepEqual(await page.locator("summary .value").allInnerTexts(), ["second", "=SUM(A1)"]);
  await page.goto(`${url}/topics/failed/messages`);
  assert.equal(await page.locator("summary .tag:text-is('redriven')").count(), 2);
});

await check("a reader can neither publish nor republish", { status: 403 }, async (page) => {
  await openAs(page, "reader", "/topics/failed/messages");
  assert.doesNotMatch(await text(page), /Publish message/);
  await page.locator(".pick").first().check();
  await follow(page, "Republish selected");
  await page.check("[name=again]");
  await follow(page, "Review");
  assert.match(await text(page), /User:reader does not have WRITE permission/);
  assert.equal((await page.goto(`${url}/actions/publish?topic=letters`)).status(), 403);
});

await check("the results of a search are exported, but only from a readable topic", { status: 403 }, async (page) => {
  await openAs(page, "reader", "/topics/letters/messages");
  await page.fill("[name=where]", "to!=Grace");
  await follow(page, "Search");
  assert.deepEqual(JSON.parse(await download(page, "Export as JSON lines")).value_decoded, { to: "Ada" });
  await page.goto(`${url}/topics/failed/messages?value=SUM`);
  const [, row, end] = (await download(page, "Export as CSV")).split("\r\n");
  assert.ok(row.includes(`,"'=SUM(A1)",`) && end === "", row);
  assert.equal((await page.goto(`${url}/topics/orders/export`)).status(), 403);
});

await check("a reader sees neither a hidden deletion nor the changes, and cannot undelete", { status: 403 }, async (page) => {
  await openAs(page, "reader", "/history");
  assert.match(await text(page), /no deleted topics to restore[^]*need ALTER permission/);
  assert.equal((await page.goto(`${url}/actions/undelete-topic?topic=old`)).status(), 403);
  await page.goto(`${url}/groups?sort=lag`);
  assert.deepEqual(await firstColumn(page), ["audit"]);
});

await check("an aborted record that a consumer has read is listed among the findings", {}, async (page) => {
  const careless = kafka.producer({ transactionalId: "careless", idempotent: true, createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await careless.connect();
  const transaction = await careless.transaction();
  await transaction.send({ topic: "letters", messages: [{ value: "aborted" }] });
  await transaction.abort();
  const consumer = kafka.consumer({ groupId: "dirty", readUncommitted: true });
  await consumer.subscribe({ topic: "letters", fromBeginning: true });
  await new Promise((resolve) => consumer.run({ autoCommit: false, eachMessage: async () => resolve(undefined) }));
  await consumer.disconnect();
  await openAs(page, "admin", "/findings");
  assert.match(await text(page), /read-uncommitted/);
});

await check("the pages of daily work fit a phone and have no violation of axe", {}, async (page) => {
  await openAs(page, "admin", "/");
  const faults = [];
  for (const path of ["/history", "/findings", "/groups?sort=lag", "/topics/failed/messages", "/actions/publish?topic=letters"]) {
    assert.ok((await page.goto(url + path)).ok(), path);
    await page.evaluate(axe.source);
    for (const [colorScheme, width] of [["dark", 390], ["light", 1300]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      faults.push(...(await page.evaluate(findFaults)).map((fault) => `${path} at ${width}: ${fault}`));
    }
  }
  assert.deepEqual(faults, []);
});

await check("a deleted topic is found in the history and undeleted", {}, async (page) => {
  await openAs(page, "admin", "/history");
  assert.match(await text(page), /topic deleted\s+old/);
  await follow(page, "Undelete", "Review", "Undelete topic", "Messages");
  assert.match(await text(page), /still here/);
  await page.goto(`${url}/actions/delete-topic?topic=old`);
  assert.doesNotMatch(await text(page), /cannot be undone/);
});

await check("groups are sorted by lag, and the busy one of 2,000 topics comes first", {}, async (page) => {
  const topics = Array.from({ length: 2000 }, (_, number) => ({ topic: `a${number}`, numPartitions: 1 }));
  await admin.createTopics({ topics, waitForLeaders: false });
  await producer.sendBatch({ topicMessages: topics.slice(0, 600).map(({ topic }) => ({ topic, messages: [{ value: "once" }] })) });
  await openAs(page, "admin", "/groups");
  await follow(page, "Lag");
  assert.deepEqual((await firstColumn(page)).slice(0, 2), ["billing", "audit"]);
  const deadline = Date.now() + 120_000;
  do {
    assert.ok(Date.now() < deadline, "the busy topic never came first");
    await producer.send({ topic: "orders", messages: Array.from({ length: 200 }, () => ({ value: "busy" })) });
    await page.goto(`${url}/topics?sort=rate`);
  } while ((await page.innerText("tbody td")) !== "orders");
});

await check("a live page says when the broker stops answering, and recovers", {}, async (page) => {
  await openAs(page, "reader", "/");
  await page.check("#refresh");
  broker.process.kill("SIGSTOP");
  try {
    await page.waitForSelector("#stale:has-text('has not responded since')");
  } finally {
    broker.process.kill("SIGCONT");
  }
  await page.waitForSelector("#stale", { state: "hidden" });
});
