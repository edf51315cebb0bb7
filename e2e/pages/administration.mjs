// The pages for users, ACLs, quotas, group configuration, connections, nodes and log levels, as two users: "admin" may
// do everything, and "auditor" may only look. A stock client verifies the changes.
import assert from "node:assert/strict";
import axe from "axe-core";
import kafkajs from "kafkajs";
import { check, startBroker } from "./harness.mjs";

const HOSTILE = "<img src=x onerror=alert(1)>";
const SETTINGS = [
  "listeners=SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
  'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin-secret";',
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:admin",
  // This outbox stops before it connects anywhere, and its message quotes the setting.
  "ottla.outbox.shop.url=postgresql://relay@127.0.0.1:1/shop",
  `ottla.outbox.shop.slot=${HOSTILE}`,
];
const broker = await startBroker(...SETTINGS.flatMap((setting) => ["--set", setting]));
const NO_SCRIPT = { javaScriptEnabled: false };
const PAGES = ["/users", "/acls", "/quotas", "/group-configs", "/group/config?id=workers", "/connections", "/nodes", "/outboxes", "/log-levels"];
const FORMS = [
  "/actions/add-user", "/actions/change-password?user=auditor", "/actions/add-acl", "/actions/set-quota",
  "/actions/configure-group?group=workers&key=share.isolation.level", "/actions/set-log-level?logger=root",
];

const open = (page, path) => page.goto(broker.url + path);
const rows = async (page) => (await page.locator("tbody tr").allInnerTexts()).map((row) => row.trim().replace(/\s+/g, " "));

// Clicks links and buttons in turn; each leads to a page.
async function follow(page, ...names) {
  for (const name of names) {
    await Promise.all([page.waitForEvent("load"), page.click(`main :is(a, button):is(:text-is("${name}"), [aria-label="${name}"])`)]);
  }
}

async function fill(page, fields, choices = {}) {
  for (const [name, value] of Object.entries(fields)) await page.fill(`main [name=${name}]`, value);
  for (const [name, value] of Object.entries(choices)) await page.selectOption(`main [name=${name}]`, value);
}

async function logIn(page, user, path) {
  await open(page, path);
  await fill(page, { user, password: `${user}-secret` });
  await follow(page, "Log in");
}

async function connect(username, password) {
  const sasl = { mechanism: "scram-sha-512", username, password };
  const options = { brokers: [broker.bootstrap], clientId: HOSTILE, sasl, retry: { retries: 0 }, logLevel: kafkajs.logLevel.NOTHING };
  const client = new kafkajs.Kafka(options).admin();
  await client.connect();
  return client;
}

async function addAcl(page, fields, choices) {
  await open(page, "/acls");
  await follow(page, "Add ACL");
  await fill(page, fields, choices);
  await follow(page, "Review", "Add ACL");
}

await check("users are added, get a new password and are deleted, and no page has a password", NO_SCRIPT, async (page) => {
  const leaks = [];
  page.on("response", async (response) => {
    const body = response.status() === 200 ? await response.text().catch(() => "") : "";
    if (`${response.url()} ${body}`.includes("-secret")) leaks.push(response.url());
  });
  await logIn(page, "admin", "/users");
  for (const name of ["auditor", HOSTILE]) {
    await follow(page, "Add user");
    await fill(page, { name });
    await follow(page, "Review");
    await fill(page, { password: "first-secret", repeated: "first-secret" });
    await follow(page, "Add user");
  }
  assert.ok((await rows(page))[0].startsWith(`${HOSTILE} SCRAM-SHA-512`));
  await (await connect("auditor", "first-secret")).disconnect();
  await follow(page, "Change password for auditor");
  await fill(page, { password: "auditor-secret", repeated: "auditor-secret" });
  await follow(page, "Change password", `Delete ${HOSTILE}`, "Delete user");
  await assert.rejects(connect("auditor", "first-secret"), /SASL/);
  assert.equal((await rows(page)).length, 1);
  assert.deepEqual(leaks, []);
});

await check("a user without ACLs has no page of administration", { ...NO_SCRIPT, status: 403 }, async (page) => {
  await logIn(page, "auditor", "/topics");
  assert.doesNotMatch(await page.innerText("header nav"), /Users|ACLs|Quotas|Connections|Nodes|Log levels/i);
  for (const path of [...PAGES, ...FORMS]) assert.equal((await open(page, path)).status(), 403, path);
});

await check("ACLs are added, corrected, filtered and deleted", { ...NO_SCRIPT, status: 400 }, async (page) => {
  const auditor = await connect("auditor", "auditor-secret");
  const create = (topic) => auditor.createTopics({ topics: [{ topic }], waitForLeaders: false });
  await logIn(page, "admin", "/acls");
  await addAcl(page, { principal: "User:auditor", operations: "describe, describe-configs" }, { resource_type: "CLUSTER" });
  await addAcl(page, { principal: "User:auditor", operations: "describe-configs", resource_name: "*" }, { resource_type: "GROUP" });
  await follow(page, "Add ACL");
  await fill(page, { principal: "User:auditor", operations: "create", resource_name: "reports-*" });
  await follow(page, "Review");
  assert.match(await page.innerText("[role=alert]"), /Enter "reports-" and choose the prefixed pattern type/);
  await fill(page, { resource_name: "reports-" }, { pattern_type: "PREFIXED" });
  await follow(page, "Review", "Add ACL");
  assert.ok(await create("reports-1"));
  await fill(page, { name: "reports-1" }, { type: "TOPIC" });
  await follow(page, "Show");
  assert.deepEqual(await rows(page), ["TOPIC reports- prefix User:auditor * CREATE ALLOW Delete"]);
  await follow(page, "Delete", "Delete ACL");
  await assert.rejects(create("reports-2"));
  await auditor.disconnect();
});

await check("quotas, the configuration of a group and a log level are changed", NO_SCRIPT, async (page) => {
  await logIn(page, "admin", "/quotas");
  for (const [fields, choices] of [
    [{ limit: "20" }, { entity: "ip", quota: "connection_creation_rate" }],
    [{ user: HOSTILE, limit: "10MiB" }, { entity: "user client-id" }],
  ]) {
    await follow(page, "Set quota");
    await fill(page, fields, choices);
    await follow(page, "Review", "Set quota");
  }
  await follow(page, "Edit");
  await fill(page, { limit: "5MiB" });
  await follow(page, "Review", "Set quota");
  await Promise.all([page.waitForEvent("load"), page.click("tbody tr:last-child a.bad")]);
  await follow(page, "Delete quota");
  assert.deepEqual(await rows(page), [`${HOSTILE} default – producer_byte_rate 5.0 MiB/s Edit Delete`]);

  await open(page, "/groups");
  await follow(page, "Configured groups");
  await fill(page, { id: "workers" });
  await follow(page, "Show", "Edit share.auto.offset.reset");
  await fill(page, { value: "earliest" });
  await follow(page, "Review", "Change configuration");
  assert.match((await rows(page))[0], /^share.auto.offset.reset .* earliest Edit group$/);

  await open(page, "/log-levels");
  await follow(page, "Edit ottla_broker::security::oauth");
  await fill(page, {}, { level: "DEBUG" });
  await follow(page, "Review", "Set log level");
  assert.ok((await rows(page)).includes("ottla_broker::security::oauth DEBUG Edit"));
});

const held = await connect("auditor", "auditor-secret");

await check("a stopped outbox is listed, and the reason stays text", {}, async (page) => {
  await logIn(page, "admin", "/outboxes");
  assert.match((await rows(page)).join(), /^shop stopped/);
  assert.ok((await page.innerText("main")).includes(`shop is stopped: ottla.outbox.shop.slot cannot be "${HOSTILE}"`));
  assert.equal(await page.locator("main img").count(), 0);
});

await check("a user who may describe sees every page of administration, and no change", { ...NO_SCRIPT, status: 403 }, async (page) => {
  await logIn(page, "auditor", "/connections");
  assert.match((await rows(page)).join(), /User:auditor 127.0.0.1:\d+ SASL_PLAINTEXT <img src=x/);
  for (const path of PAGES) {
    await open(page, path);
    assert.ok((await rows(page)).length > 0, path);
    assert.equal(await page.locator('a[href^="/actions/"]').count(), 0, path);
  }
  for (const path of FORMS) assert.equal((await open(page, path)).status(), 403, path);
});

await check("the pages of administration fit a phone and have no violation of axe", {}, async (page) => {
  await logIn(page, "admin", "/users");
  const faults = [];
  for (const path of [...PAGES, ...FORMS]) {
    await open(page, path);
    await page.evaluate(axe.source);
    for (const [colorScheme, width] of [["dark", 390], ["light", 1300]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      faults.push(...(await page.evaluate(findFaults)).map((fault) => `${path} at ${width}: ${fault}`));
    }
  }
  assert.deepEqual(faults, []);
});

await held.disconnect();

// Run in the page.
async function findFaults() {
  const { violations } = await globalThis.axe.run({ preload: false, resultTypes: ["violations"] });
  const boxes = [...globalThis.document.querySelectorAll("html, .cards")];
  const wide = boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => `${box.className || "the page"} is too wide`);
  return [...wide, ...violations.map(({ id, nodes }) => `${id} in ${nodes[0].html.slice(0, 100)}`)];
}
