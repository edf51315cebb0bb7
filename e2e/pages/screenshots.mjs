// Writes the pictures in docs/images: `node screenshots.mjs CHROMIUM OTTLA [SECONDS]`. It needs pngquant.
// The charts show real traffic, which runs for SECONDS first.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { browser, finish, startBroker } from "./harness.mjs";
import { openShop, order } from "./shop.mjs";

const MAX_BYTES = 150000;
const duration = 1000 * Number(process.argv[4] ?? 240);
const broker = await startBroker();
const { kafka, producer } = await openShop(broker);
const begun = Date.now();
const progress = () => (Date.now() - begun) / duration;

// The group "billing" is slow for a while, and then catches up.
for (const groupId of ["billing", "shipping"]) {
  const consumer = kafka.consumer({ groupId, maxBytesPerPartition: 30000, maxWaitTimeInMs: 500 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachBatch: () => sleep(groupId === "billing" && progress() > 0.3 && progress() < 0.6 ? 1300 : 200) });
}

async function produce() {
  for (let id = 60; ; await sleep(250)) {
    const length = Math.round(90 + 35 * Math.sin(progress() * 9) + 12 * Math.sin(progress() * 31));
    await producer.send({ topic: "orders", messages: Array.from({ length }, () => order(id++)) });
  }
}
produce();
await sleep(duration);

async function picture(name, path, options = {}, prepare = () => {}) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 676 }, deviceScaleFactor: 1.5, ...options });
  await page.goto(broker.url + path);
  await prepare(page);
  const png = execFileSync("pngquant", ["--nofs", "--strip", "128", "-"], { input: await page.screenshot() });
  if (png.length > MAX_BYTES) throw new Error(`${name}.png has ${png.length} bytes`);
  writeFileSync(new URL(`../../docs/images/${name}.png`, import.meta.url), png);
  await page.close();
}

const tall = { viewport: { width: 1280, height: 900 } };
await picture("overview", "/");
await picture("overview-dark", "/", { colorScheme: "dark" });
await picture("topic", "/topics/orders", tall);
await picture("messages", "/topics/orders/messages?value=grace", {}, (page) => page.locator("summary").nth(1).click());
await picture("group", "/group?id=billing", tall);
await picture("configuration", "/topics/orders/config");
await picture("phone", "/transactions", { viewport: { width: 390, height: 800 } });
await picture("frame", "/frames?api=Heartbeat", tall, async (page) => {
  await page.click("[value=start]");
  await page.check("#refresh");
  await page.click("tbody a");
  await page.hover("#requestb22");
});
await finish();
