// The console of a running broker. A stock client writes the data and verifies the changes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import axe from "axe-core";
import { findFaults } from "./faults.mjs";
import { check, startBroker } from "./harness.mjs";
import { openShop, order } from "./shop.mjs";

const broker = await startBroker("--trace");
const { kafka, admin, producer } = await openShop(broker);
const NO_SCRIPT = { javaScriptEnabled: false };
const HOSTILE = "<img src=x onerror=alert(1)>\u202etxt";
await producer.send({ topic: "customers", messages: [{ key: HOSTILE, value: JSON.stringify({ [HOSTILE]: 1 }), headers: { [HOSTILE]: HOSTILE } }] });
// A request that fails.
await admin.createTopics({ topics: [{ topic: "orders" }] });

const open = (page, path) => page.goto(broker.url + path);
const text = (page) => page.locator("main").innerText();
const keys = (page) => page.locator("summary .key").allInnerTexts();

// Clicks links and buttons in turn; each leads to a page.
async function follow(page, ...names) {
  for (const name of names) {
    await Promise.all([page.waitForEvent("load"), page.click(`main :is(a, button):is(:text-is("${name}"), [aria-label="${name}"])`)]);
  }
}

async function fill(page, fields) {
  for (const [name, value] of Object.entries(fields)) await page.fill(`main [name=${name}]`, value);
}

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent("download"), page.click(`text=${name}`)]);
  return file.path();
}

await check("messages are listed newest first, searched, indented and downloaded without JavaScript", NO_SCRIPT, async (page) => {
  await open(page, "/topics");
  await follow(page, "orders", "Messages");
  assert.equal(await page.locator(".status:visible").count(), 1);
  const newest = await keys(page);
  await follow(page, "Older");
  assert.deepEqual([...newest, ...(await keys(page))], Array.from({ length: 60 }, (_, index) => `order-${59 - index}`));
  await fill(page, { key: "order-4", value: "edsger", header: "source=app" });
  await follow(page, "Search");
  assert.equal(await page.locator("pre.json").innerText(), JSON.stringify(JSON.parse(order(42).value), null, 2));
  assert.equal(readFileSync(await download(page, "Download value"), "utf8"), order(42).value);
});

await check("Stop closes the connection of a running search", {}, async (page) => {
  // The proxy withholds everything after the first report of progress.
  let closed;
  const proxy = createServer(async (request, response) => {
    const answer = await fetch(broker.url + request.url);
    const [head, rest] = (await answer.text()).split(/(?<=Stop<\/a><\/p>)/);
    response.writeHead(answer.status, { "content-type": answer.headers.get("content-type") }).write(head);
    if (rest) closed = once(response, "close", { signal: AbortSignal.timeout(60000) });
    else response.end();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  await page.goto(`http://127.0.0.1:${proxy.address().port}/topics/orders/messages?value=x`, { waitUntil: "commit" });
  await page.click("[data-stop]");
  await closed;
  assert.match(await text(page), /Stopped\./);
});

await check("markup and changes of direction in a message are shown as text", {}, async (page) => {
  await open(page, "/topics/customers/messages");
  assert.deepEqual(await keys(page), ["<img src=x onerror=alert(1)>\\u{202e}txt"]);
  assert.equal(await page.locator("main img").count(), 0);
  assert.doesNotMatch(await text(page), /\u202e/);
});

await check("Live shows charts and new messages; shortcuts and local times work", { timezoneId: "Asia/Tokyo" }, async (page) => {
  await open(page, "/");
  await page.check("#refresh");
  await page.waitForSelector(".chart svg");
  await open(page, "/topics/orders/messages");
  await producer.send({ topic: "orders", messages: [order(60)] });
  await page.waitForSelector("summary >> text=order-60");
  await page.keyboard.type("gc");
  await page.waitForURL(/config$/);
  await page.keyboard.type("/auto.create");
  await follow(page, "Show");
  assert.match(await text(page), /auto\.create\.topics\.enable[^]*true or false/);
  await open(page, "/transactions");
  await page.hover("time");
  assert.match(await page.getAttribute("time", "title"), /GMT\+9/);
});

await check("failed exchanges are filtered, shown as a grid, and downloaded as a capture", {}, async (page) => {
  await open(page, "/frames?api=CreateTopics");
  assert.equal(await page.locator("tbody tr").count(), 2);
  await page.check("[name=errors]");
  await follow(page, "Show");
  const capture = await download(page, "Download as pcapng");
  await follow(page, await page.locator("tbody td:first-child").innerText());
  await page.hover("#responseb0");
  assert.equal(await page.locator(".grid a.lit").count(), 4);
  await follow(page, "Open in Decode");
  assert.match(await text(page), /CreateTopicsResponse/);
  await page.setInputFiles("[name=file]", capture);
  await follow(page, "Decode");
  assert.equal(await page.locator("h2").count(), 2);
  assert.match(await text(page), /:9092 +response +CreateTopics[^]*TOPIC_ALREADY_EXISTS/);
});

const [exchange] = (await (await fetch(`${broker.url}/api/v1/frames?api=EndTxn`)).json()).exchanges;
const PAGES = [
  "/", "/topics", "/topics/payments", "/topics/customers/messages", "/topics/payments/0", "/topics/orders/config?q=retention",
  "/groups", "/group?id=billing", "/transactions", "/transaction?id=checkout-7", "/findings", "/clients", "/config?q=cleaner",
  "/frames?api=CreateTopics", `/frame?seq=${exchange.seq}`, "/decode", "/reference/apis/EndTxn/v5.html",
  "/actions/publish?topic=orders", "/actions/reset-offsets?group=billing", "/actions/delete-topic?topic=orders", "/nothing",
];

await check("every page has the same shell, cards on a phone, and no violation of axe", { status: 404 }, async (page) => {
  const shells = new Set();
  const faults = [];
  for (const path of PAGES) {
    assert.equal((await open(page, path)).ok(), path !== "/nothing", path);
    await page.evaluate(axe.source);
    for (const [colorScheme, width] of [["dark", 390], ["light", 1300]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      faults.push(...(await page.evaluate(findFaults)).map((fault) => `${path} at ${width}: ${fault}`));
    }
    shells.add(await page.evaluate(shell));
  }
  assert.deepEqual(faults, []);
  assert.equal(shells.size, 1);
});

await check("a topic is created, configured, written, emptied and deleted without JavaScript", { ...NO_SCRIPT, status: 409 }, async (page) => {
  // A client of its own: kafkajs fails once a topic that it has used is deleted.
  const admin = kafka.admin();
  await admin.connect();
  const bounds = async () => (await admin.fetchTopicOffsets("notes")).map((one) => `${one.partition}:${one.low}-${one.high}`).sort();
  await open(page, "/topics");
  await follow(page, "Create topic");
  await fill(page, { name: "notes", configs: "retention.ms=soon" });
  await follow(page, "Review");
  assert.match(await page.innerText("[role=alert]"), /soon/);
  await fill(page, { configs: "" });
  await follow(page, "Review", "Create topic", "Add partitions");
  await fill(page, { partitions: "2" });
  await follow(page, "Review", "Add partitions", "Configuration", "Edit retention.ms");
  await fill(page, { value: "7200000" });
  await follow(page, "Review", "Change configuration", "Publish message");
  const { resources } = await admin.describeConfigs({ resources: [{ type: 2, name: "notes", configNames: ["retention.ms"] }] });
  assert.equal(resources[0].configEntries[0].configValue, "7200000");
  await fill(page, { value: `two\nlines ${HOSTILE}`, headers: "a=b", partition: "1" });
  await follow(page, "Review", "Publish message");
  assert.match(await text(page), /a: b/);
  assert.equal(readFileSync(await download(page, "Download value"), "utf8"), `two\nlines ${HOSTILE}`);
  await follow(page, "Summary", "Delete records", "Review");
  assert.deepEqual(await bounds(), ["0:0-0", "1:0-1"]);
  await follow(page, "Delete records", "Delete topic", "Cancel");
  assert.deepEqual(await bounds(), ["0:0-0", "1:1-1"]);
  await follow(page, "Delete topic", "Delete topic");
  assert.doesNotMatch(await text(page), /notes/);
});

await check("a group leads to the transaction that holds it back, and is reset and deleted", NO_SCRIPT, async (page) => {
  await open(page, "/group?id=billing");
  assert.match(await text(page), /3 held back/);
  await follow(page, "checkout-7", "Abort this transaction …", "Abort the transaction");
  await open(page, "/group?id=billing");
  assert.doesNotMatch(await text(page), /held back/);
  await follow(page, "Reset offsets");
  await page.selectOption("[name=to]", "offset");
  await fill(page, { value: "2", topic: "orders" });
  await follow(page, "Review", "Reset offsets");
  const [{ partitions }] = await admin.fetchOffsets({ groupId: "billing", topics: ["orders"] });
  assert.deepEqual(partitions.map((one) => one.offset), ["2", "2", "2"]);
  await follow(page, "Delete group", "Delete group");
  assert.deepEqual((await admin.listGroups()).groups, []);
});

await check("--http-read-only and reading without a login switch changes off", { status: 403 }, async (page) => {
  const sasl = ["--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "--set", "sasl.enabled.mechanisms=SCRAM-SHA-256", "--set", "ottla.http.anonymous.read=true"];
  for (const flags of [["--http-read-only"], sasl]) {
    const { url } = await startBroker(...flags);
    await page.goto(`${url}/topics`);
    assert.match(await page.innerText(".heading"), /read-only$/);
    assert.equal((await page.goto(`${url}/actions/create-topic`)).status(), 403);
  }
});

// Run in the page.
function shell() {
  const links = [...document.querySelectorAll("header a")].map((link) => [link.href, link.offsetLeft, link.offsetTop]);
  return JSON.stringify([links, document.querySelector("h1").offsetLeft, document.querySelector("footer").innerText]);
}
