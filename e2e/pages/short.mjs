// The checks that every change must pass: `node short.mjs CHROMIUM OTTLA`.
import { finish } from "./harness.mjs";

await import("./slips.mjs");
await finish();
