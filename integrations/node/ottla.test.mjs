import assert from "node:assert";
import { execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { test } from "node:test";

/** Returns the address of a broker that ends with the test. */
async function startOttla(t) {
  const flags = ["serve", "--memory", "--listen=0", "--http=off", "--log=warn"];
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(KAFKA|OTTLA)_/.test(name)));
  const broker = spawn("ottla", flags, { env, stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => broker.kill());
  for await (const line of createInterface(broker.stdout)) return line.match(/serves on ([^,]+)/)[1];
  throw new Error("the broker did not start");
}

test("the broker serves", async (t) => {
  assert.match(String(execFileSync("ottla", ["topic", "create", "orders", "-b", await startOttla(t)])), /orders/);
});
