// The pages of the schema registry, and records that have a schema.
import assert from "node:assert/strict";
import axe from "axe-core";
import { findFaults } from "./faults.mjs";
import { check, startBroker } from "./harness.mjs";
import { openRegistry } from "./registry.mjs";

const NO_SCRIPT = { javaScriptEnabled: false };
const broker = await startBroker();
await openRegistry(broker);

const open = (page, path) => page.goto(broker.url + path);
const text = (page) => page.locator("main").innerText();

async function follow(page, ...names) {
  for (const name of names) {
    await Promise.all([page.waitForEvent("load"), page.click(`main :is(a, button):text-is("${name}"):visible`)]);
  }
}

await check("a decoded record is found, and leads to its schema and to the difference, without JavaScript", NO_SCRIPT, async (page) => {
  await open(page, "/topics/letters/messages");
  await page.fill("[name=value]", '"number":300');
  await follow(page, "Search");
  assert.deepEqual(JSON.parse(await page.innerText("pre.json")), { number: 300, to: { name: "Ada", city: "London" }, tags: ["air", "signed"], note: "fragile" });
  await follow(page, "letters-value, version 2");
  assert.equal(JSON.parse(await page.innerText("pre.schema")).name, "Letter");
  await follow(page, "Compare");
  assert.match(await text(page), /compatible at the subject's compatibility level, BACKWARD/);
  assert.match((await page.locator(".added pre").allInnerTexts()).join(""), /"name": "note"/);
  await follow(page, "version 1", "post.Address, version 1");
  assert.match(await text(page), /Referenced by\s+letters-value, version 1/);
});

await check("subjects are filtered, and lead to their topics and back", NO_SCRIPT, async (page) => {
  await open(page, "/schemas");
  assert.doesNotMatch(await text(page), /telegrams/);
  await page.fill("[name=q]", "-value");
  await page.check("[name=deleted]");
  await follow(page, "Show");
  assert.deepEqual(await page.locator("tbody a").allInnerTexts(), ["letters-value", "parcels-value", "telegrams-value"]);
  await follow(page, "parcels-value", "parcels", "parcels-value");
  assert.match(await text(page), /message Parcel/);
});

await check("a field lights its bytes, and a value without a schema is a hex dump", {}, async (page) => {
  await open(page, "/topics/parcels/0");
  await follow(page, "offset 0, byte by byte");
  await page.hover("#valueb7");
  assert.deepEqual(await page.locator(".grid a.lit").allInnerTexts(), ["96", "01"]);
  assert.match(await page.innerText("tr.lit"), /grams\s+int32\s+150/);
  await open(page, "/topics/letters/0/3");
  assert.match(await page.innerText(".dump"), /^00000000 {2}89 50 4e 47 .*\|\.PNG/);
});

const PAGES = [
  "/schemas?deleted=1", "/schema?subject=letters-value", "/schema?subject=telegrams-value", "/schema/diff?subject=letters-value",
  "/schema/diff?subject=parcels-value", "/topics/letters/messages", "/topics/letters/0/1", "/topics/letters/0/2", "/topics/letters/0/3",
];

await check("the pages of schemas fit a phone and have no violation of axe", {}, async (page) => {
  const faults = [];
  for (const path of PAGES) {
    assert.ok((await open(page, path)).ok(), path);
    await page.evaluate(axe.source);
    for (const [colorScheme, width] of [["dark", 390], ["light", 1300]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      faults.push(...(await page.evaluate(findFaults)).map((fault) => `${path} at ${width}: ${fault}`));
    }
  }
  assert.deepEqual(faults, []);
});
