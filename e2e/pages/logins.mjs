// The console of a secured broker, as two users with different rights. A stock client writes the data and the ACLs.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import axe from "axe-core";
import kafkajs from "kafkajs";
import { check, startBroker } from "./harness.mjs";
import { openShop, order } from "./shop.mjs";

const folder = mkdtempSync(join(tmpdir(), "ottla-logins-"));
process.on("exit", () => rmSync(folder, { recursive: true }));

/**
 * Makes a certificate that signs itself.
 * @param {string} name
 */
function certificate(name) {
  const certPath = join(folder, `${name}.pem`);
  const keyPath = join(folder, `${name}.key`);
  const request = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", `/CN=${name}`];
  const use = ["-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1"];
  execFileSync("openssl", [...request, ...use, "-keyout", keyPath, "-out", certPath], { stdio: "ignore" });
  return { certPath, keyPath };
}

const server = certificate("broker");
const client = certificate("alice");
const settings = {
  // The sample data is written without a login, by a super user.
  listeners: "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0",
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin-secret" user_alice="alice-secret";',
  "ssl.keystore.key": readFileSync(server.keyPath, "utf8"),
  "ssl.keystore.certificate.chain": readFileSync(server.certPath, "utf8"),
  "ssl.truststore.location": client.certPath,
  "ssl.client.auth": "required",
  "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS;User:admin",
};
const broker = await startBroker("--trace", ...Object.entries(settings).flatMap(([name, value]) => ["--set", `${name}=${value}`]));
const url = broker.url.replace("http:", "https:");
const { admin } = await openShop(broker);
const { AclOperationTypes: Operation, AclPermissionTypes: Permission, AclResourceTypes: Resource, ResourcePatternTypes: Pattern } = kafkajs;
const allowed = { principal: "User:alice", host: "*", permissionType: Permission.ALLOW, resourcePatternType: Pattern.LITERAL };
await admin.createAcls({
  acl: [
    { ...allowed, operation: Operation.READ, resourceType: Resource.TOPIC, resourceName: "orders" },
    { ...allowed, operation: Operation.WRITE, resourceType: Resource.TOPIC, resourceName: "orders" },
    { ...allowed, operation: Operation.READ, resourceType: Resource.GROUP, resourceName: "billing" },
  ],
});

const TLS = { ignoreHTTPSErrors: true };
const text = (page) => page.locator("main").innerText();

// Clicks links and buttons in turn; each leads to a page.
async function follow(page, ...names) {
  for (const name of names) {
    await Promise.all([page.waitForEvent("load"), page.click(`:is(a, button):text-is("${name}")`)]);
  }
}

async function logIn(page, user, password = `${user}-secret`) {
  await page.fill("[name=user]", user);
  await page.fill("[name=password]", password);
  await follow(page, "Log in");
}

await check("a link leads through the login to its page, and the logout ends the session", { ...TLS, status: 401, javaScriptEnabled: false }, async (page) => {
  await page.goto(`${url}/topics/orders/messages?key=order-42`);
  assert.equal(await page.locator("header nav a").count(), 0);
  await logIn(page, "alice", "wrong");
  assert.match(await page.innerText("[role=alert]"), /login failed/);
  await logIn(page, "alice");
  assert.deepEqual(await page.locator("summary .key").allInnerTexts(), [order(42).key]);
  const cookies = await page.context().cookies();
  assert.deepEqual(cookies.map((one) => [one.httpOnly, one.secure, one.sameSite]), [[true, true, "Lax"]]);
  await follow(page, "Log out");
  assert.deepEqual(await page.context().cookies(), []);
  await page.context().addCookies(cookies);
  await page.goto(`${url}/topics`);
  assert.equal(await page.innerText("h1"), "Log in");
});

await check("a user sees, publishes and resets only what the ACLs allow", { ...TLS, status: 403 }, async (page) => {
  await page.goto(url);
  await logIn(page, "alice");
  assert.doesNotMatch(await page.innerText("header"), /Frames|Configuration|Clients/);
  for (const name of ["Transactions", "Groups", "billing", "Topics", "orders"]) {
    await follow(page, name);
    assert.doesNotMatch(await page.content(), /payments|customers|checkout-7|Create topic|Delete/);
  }
  await follow(page, "Publish message");
  await page.fill("[name=value]", "from alice");
  await follow(page, "Review", "Publish message");
  assert.match(await text(page), /from alice/);
  await follow(page, "Groups", "billing", "Reset offsets", "Review", "Reset offsets");
  const offsets = await admin.fetchOffsets({ groupId: "billing", topics: ["orders", "payments"] });
  const first = (name) => offsets.find(({ topic }) => topic === name).partitions.find(({ partition }) => partition === 0).offset;
  assert.deepEqual([first("orders"), first("payments")], ["0", "4"]);
  for (const path of ["/topics/payments/messages", "/actions/delete-topic?topic=orders", "/transaction/abort?id=checkout-7", "/frames"]) {
    assert.equal((await page.goto(url + path)).status(), 403);
    assert.match(await text(page), /User:alice does not have \w+ permission/);
  }
});

await check("a super user sees frames, aborts a transaction, and creates and deletes a topic", TLS, async (page) => {
  await page.goto(`${url}/frames`);
  await logIn(page, "admin");
  assert.match(await text(page), /CreateAcls/);
  await follow(page, "Groups", "billing", "checkout-7", "Abort this transaction …", "Abort the transaction");
  assert.match(await text(page), /CompleteAbort/);
  await follow(page, "Topics", "Create topic");
  await page.fill("[name=name]", "notes");
  await follow(page, "Review", "Create topic");
  assert.ok((await admin.listTopics()).includes("notes"));
  await follow(page, "Delete topic", "Delete topic");
  assert.ok(!(await admin.listTopics()).includes("notes"));
});

await check("a client certificate needs no form", { ...TLS, clientCertificates: [{ origin: url, ...client }] }, async (page) => {
  await page.goto(`${url}/topics`);
  assert.equal(await page.innerText(".account"), "alice");
  assert.deepEqual(await page.locator("td[data-label=Topic]").allInnerTexts(), ["orders"]);
});

await check("a live page returns to the login when its session ends", {}, async (page) => {
  await page.goto(`${broker.url}/topics`);
  await logIn(page, "alice");
  await page.check("#refresh");
  const other = await page.context().newPage();
  await other.goto(`${broker.url}/decode`);
  await follow(other, "Log out");
  await other.close();
  await page.waitForSelector("[name=password]");
});

for (const [place, options] of Object.entries({ desktop: {}, phone: { viewport: { width: 375, height: 700 }, colorScheme: "dark" } })) {
  await check(`the login and the name of the user are accessible on a ${place}`, { ...TLS, ...options }, async (page) => {
    const faults = async () => {
      await page.evaluate(axe.source);
      return page.evaluate(async () => (await window.axe.run({ preload: false })).violations.map(({ id }) => id));
    };
    await page.goto(url);
    assert.deepEqual(await faults(), []);
    await logIn(page, "alice");
    assert.deepEqual(await faults(), []);
  });
}
