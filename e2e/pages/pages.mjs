// The pages in a real browser: `node pages.mjs CHROMIUM OTTLA`. One line a check; ends with 1 if one fails.
import { finish } from "./harness.mjs";

await import("./reference.mjs");
await import("./console.mjs");
await import("./schemas.mjs");
await import("./logins.mjs");
await import("./administration.mjs");
await import("./daily.mjs");
await import("./slips.mjs");
await finish();
