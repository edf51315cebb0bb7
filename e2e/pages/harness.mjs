// The browser and the brokers of a script whose arguments are `CHROMIUM OTTLA`. They end with the script.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

const [executablePath, ottla] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), "ottla-pages-"));
const launcher = fileURLToPath(new URL("../../target/debug/xtask", import.meta.url));
const brokers = [];
let failed = 0;
process.on("exit", () => {
  for (const broker of brokers) broker.kill("SIGKILL");
  rmSync(folder, { recursive: true });
});

export const browser = await chromium.launch({ executablePath });

// Writes the static reference. Returns a function from a path in it to its URL.
export function writeSite() {
  execFileSync(ottla, ["site", join(folder, "site")]);
  return (path) => `file://${folder}/site/${path}`;
}

// Starts a broker on free ports, in memory unless the flags have `--data`.
export async function startBroker(...flags) {
  const words = [...(flags.includes("--data") ? [] : ["--memory"]), "--http", "127.0.0.1:0", "--log", "error", ...flags];
  const launch = ["launch", "ottla", `--binary=${ottla}`, `--dir=${folder}`, "--port=0", "--custom-storage"];
  const broker = spawn(launcher, [...launch, "--", ...words], { stdio: ["ignore", "pipe", "inherit"] });
  brokers.push(broker);
  for await (const line of createInterface({ input: broker.stdout })) {
    const [, bootstrap, url] = line.match(/(127\.0\.0\.1:\d+).*(http:\/\/[\d.]+:\d+)/) ?? [];
    if (url) return { bootstrap, url, process: broker };
  }
  throw new Error("the broker ended before it printed its addresses");
}

// Runs a check on a new page, which may contact only this machine, open no dialog and log no error.
// `status` is an HTTP error status that the check provokes, or a pattern for several.
export async function check(name, { status, ...options }, work) {
  const context = await browser.newContext({ viewport: { width: 1300, height: 900 }, reducedMotion: "reduce", ...options });
  const page = await context.newPage();
  const trouble = [];
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().match(`status of ${status}`)) trouble.push(message.text());
  });
  page.on("pageerror", (error) => trouble.push(String(error)));
  page.on("dialog", (dialog) => { trouble.push("a dialog opened"); dialog.dismiss(); });
  page.on("request", (request) => {
    if (!/^(file:|data:|https?:\/\/127\.0\.0\.1:)/.test(request.url())) trouble.push(`asked for ${request.url()}`);
  });
  try {
    await work(page);
    assert.deepEqual(trouble, []);
    console.log(`ok    ${name}`);
  } catch (error) {
    failed += 1;
    console.log(`FAIL  ${name}: ${error.message}`);
  }
  await context.close();
}

export async function finish() {
  await browser.close();
  process.exit(failed === 0 ? 0 : 1);
}
