// The console's main tasks on a slow connection, by a user who clicks twice, goes back, and leaves tabs open.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { check, startBroker } from "./harness.mjs";
import { withLatency } from "./latency.mjs";
import { openShop } from "./shop.mjs";

const broker = await startBroker("--trace");
const { kafka, admin } = await openShop(broker);
const shop = await withLatency(broker);

const SETTINGS = [
  "listeners=SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
  'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin-secret";',
];
const secured = await withLatency(await startBroker(...SETTINGS.flatMap((setting) => ["--set", setting])));

const text = (page) => page.locator("main").innerText();
const control = (page, name) => page.locator(`main :is(a, button):is(:text-is("${name}"), [aria-label="${name}"])`).first();
const records = async (topic) => (await admin.fetchTopicOffsets(topic)).reduce((sum, { high, low }) => sum + (high - low), 0);

async function follow(page, ...names) {
  for (const name of names) await Promise.all([page.waitForEvent("load"), control(page, name).click()]);
}

async function fill(page, fields) {
  for (const [name, value] of Object.entries(fields)) await page.fill(`main [name=${name}]`, value);
}

// The first result is withheld until the second click has reached the broker too.
async function doubleClick(page, name) {
  await control(page, name).scrollIntoViewIfNeeded();
  const { x, y, width, height } = await control(page, name).boundingBox();
  const { promise, resolve } = Promise.withResolvers();
  shop.held = promise;
  try {
    for (const posts of [shop.posts + 1, shop.posts + 2]) {
      await page.mouse.click(x + width / 2, y + height / 2);
      for (const deadline = Date.now() + 30000; shop.posts < posts; await sleep(10)) assert(Date.now() < deadline, "a click sent nothing");
    }
  } finally {
    resolve();
  }
  await page.waitForEvent("load");
}

async function logIn(page) {
  await fill(page, { user: "admin", password: "admin-secret" });
  await follow(page, "Log in");
}

await check("a double click publishes and republishes once", {}, async (page) => {
  await page.goto(`${shop.url}/actions/publish?topic=orders`);
  await fill(page, { key: "order-60", value: "{}" });
  await follow(page, "Review");
  await doubleClick(page, "Publish message");
  assert.equal(await records("orders"), 61);
  await follow(page, "Republish all matches", "Review");
  await doubleClick(page, "Republish messages");
  assert.match(await text(page), /61 messages sent/);
  assert.equal(await records("orders"), 122);
});

await check("a stuck group leads to its transaction, and a double click on Abort shows the result", {}, async (page) => {
  const producer = kafka.producer({ idempotent: true, transactionalId: "hung", transactionTimeout: 900000 });
  await producer.connect();
  const topics = [{ topic: "orders", partitions: [{ partition: 1, offset: "3" }] }];
  await (await producer.transaction()).sendOffsets({ consumerGroupId: "billing", topics });
  await page.goto(`${shop.url}/group?id=billing`);
  assert.match(await text(page), /hung, open for .* has staged offsets/);
  await follow(page, "hung", "Abort this transaction …");
  await doubleClick(page, "Abort the transaction");
  assert.match(await text(page), /CompleteAbort/);
});

await check("Back and Edit keep the input of a form", {}, async (page) => {
  const input = { key: "order-7", value: "tpyo", partition: "2" };
  const values = () => Promise.all(Object.keys(input).map((name) => page.inputValue(`main [name=${name}]`)));
  await page.goto(`${shop.url}/actions/publish?topic=orders`);
  await fill(page, input);
  await follow(page, "Review");
  await page.goBack();
  await page.waitForFunction(() => document.querySelector("[name=value]").value);
  assert.deepEqual(await values(), Object.values(input));
  await follow(page, "Review", "Edit");
  assert.deepEqual(await values(), Object.values(input));
});

await check("a stale tab resets nothing after its topic was created again", { status: 409 }, async (page) => {
  await page.goto(`${shop.url}/actions/reset-offsets?group=billing`);
  await page.selectOption("[name=to]", "latest");
  await fill(page, { topic: "payments" });
  await follow(page, "Review");
  const other = await page.context().newPage();
  await other.goto(`${shop.url}/actions/delete-topic?topic=payments`);
  await doubleClick(other, "Delete topic");
  assert.match(other.url(), /\/topics$/);
  await admin.createTopics({ topics: [{ topic: "payments", numPartitions: 2 }] });
  await admin.setOffsets({ groupId: "billing", topic: "payments", partitions: [{ partition: 0, offset: "0" }] });
  await follow(page, "Reset offsets");
  assert.match(await page.innerText("[role=alert]"), /Nothing was changed.*deleted or replaced/);
  assert.equal(await page.inputValue("main [name=topic]"), "payments");
  const [{ partitions }] = await admin.fetchOffsets({ groupId: "billing", topics: ["payments"] });
  assert.equal(partitions.find(({ partition }) => partition === 0).offset, "0");
});

await check("an export uses the filter that is typed", {}, async (page) => {
  await page.goto(`${shop.url}/topics/orders/messages`);
  await fill(page, { key: "order-60" });
  const [file] = await Promise.all([page.waitForEvent("download"), control(page, "Export as JSON lines").click()]);
  assert.deepEqual(readFileSync(await file.path(), "utf8").trim().split("\n").map((line) => JSON.parse(line).key), ["order-60", "order-60"]);
});

await check("bytes that are copied from a grid decode to the same frame", {}, async (page) => {
  await page.goto(`${shop.url}/frames?api=CreateTopics`);
  await follow(page, await page.locator("tbody td:first-child").first().innerText());
  const bytes = () => page.locator("table.grid").first().locator("a").allInnerTexts();
  const original = await bytes();
  await page.locator("table.grid").first().evaluate((grid) => getSelection().selectAllChildren(grid));
  await page.keyboard.press("Control+c");
  await page.goto(`${shop.url}/decode`);
  await page.focus("textarea");
  await page.keyboard.press("Control+v");
  await follow(page, "Decode");
  assert.deepEqual(await bytes(), original);
});

await check("a mistyped password, a stale tab and an expired session change no user", { status: "(400|404)", viewport: { width: 1280, height: 800 } }, async (page) => {
  await page.goto(`${secured.url}/actions/add-user`);
  await logIn(page);
  const logOut = await page.locator(":text-is('Log out')").boundingBox();
  assert(logOut.y + logOut.height <= 800, "Log out is below the window");
  await fill(page, { name: "carol" });
  await follow(page, "Review");
  await fill(page, { password: "secret", repeated: "secert" });
  await follow(page, "Add user");
  assert.match(await page.innerText("[role=alert]"), /do not match/);
  await fill(page, { password: "secret", repeated: "secret" });
  await follow(page, "Add user", "Change password for carol");

  const other = await page.context().newPage();
  await other.goto(`${secured.url}/actions/delete-user?user=carol`);
  await page.context().clearCookies();
  await follow(other, "Delete user");
  assert.match(await text(other), /nothing was changed/);
  await logIn(other);
  assert.match(await text(other), /nothing was changed[^]*carol/);
  await follow(other, "Delete user");

  await fill(page, { password: "other", repeated: "other" });
  await follow(page, "Change password");
  assert.match(await page.innerText("[role=alert]"), /there is no user/);
  await follow(page, "Back");
  assert.match(await text(page), /No user exists/);
});
