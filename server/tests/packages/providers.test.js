// Hooks that the providers' own packages or schemes sign, webhooks that they verify, and forms beside those of Stripe's client.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac, generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { Webhook } from "standardwebhooks";
import Stripe from "stripe";
import { startServer } from "../../../tools/harness/process.mjs";

const discordKeys = generateKeyPairSync("ed25519");
const SECRETS = {
  stripe: ["whsec_abcdefghijklmnopqrstuvwxyz012345", "whsec_the0previous0secret0of0the0hook0"],
  // Its key begins and ends with white space.
  standard: [`whsec_${Buffer.from("\n0123456789abcdefghijkl ").toString("base64")}`],
  partner: ["current", "previous"].map((word) => `whsec_${Buffer.from(word.repeat(4)).toString("base64")}`),
  shared: ["It's a Secret to Everybody"],
  "meta-handshake": ["a token of our own choosing"],
  discord: [Buffer.from(discordKeys.publicKey.export({ format: "jwk" }).x, "base64url").toString("hex")],
};
/** The secret of each hook. */
const HOOKS = {
  stripe: "stripe", stripePackage: "stripe", standard: "standard", standardPackage: "standard", discord: "discord",
  github: "shared", slack: "shared", meta: "shared", telegram: "shared", twilio: "shared", bearer: "shared",
};
const [SHARED] = SECRETS.shared;
const BODY = '{ "id": "evt_ä😀" }';
const now = () => Math.floor(Date.now() / 1000);

const provider = createServer(async (request, response) => {
  const body = await text(request);
  if (request.url === "/partner") return provider.emit("webhook", request.headers, body, response);
  response.end("{}");
  provider.emit("form", body);
}).listen(0, "127.0.0.1");
await once(provider, "listening");
const { port } = provider.address();

const folder = await mkdtemp(join(tmpdir(), "vivarium-providers-"));
const server = await serve();
after(async () => {
  provider.close().closeAllConnections();
  await server.stop();
  await rm(folder, { recursive: true });
});
const url = await server.listens();

async function serve() {
  const hook = ([name, secret]) => `@hook(name: "${name}", run: "${name}", secret: "${secret}"${name === "meta" ? ", methods: [GET, POST]" : ""})`;
  await writeFile(join(folder, "schema.graphql"), `type Note @collection { id: ID! }
    type Mutation { send(form: JSON!): Boolean @function(role: "public")  notify(id: String): Boolean @function(role: "public") }
    extend schema ${Object.entries(HOOKS).map(hook).join(" ")}`);
  // A debug build is slow.
  let config = `limits = { function_time_ms = 120000, timeout_ms = 120000 }
    rate_limits.public_timeout_ms = 120000
    [functions]
    readable_secrets = ["stripe", "standard"]
    env.PUBLIC_URL = "https://api.example.com"
    destinations.partner = { url = "http://127.0.0.1:${port}/partner", webhook_secret = "partner" }
    destinations.stripe.url = "http://127.0.0.1:${port}"\n`;
  for (const [name, values] of Object.entries(SECRETS)) {
    const files = values.map((_, nth) => `${name}-${nth}.secret`);
    await Promise.all(files.map((file, nth) => writeFile(join(folder, file), `${values[nth]}\n`)));
    config += `secret_files.${name} = ${JSON.stringify(files)}\n`;
  }
  await writeFile(join(folder, "vivarium.toml"), config);
  const entryPoints = [fileURLToPath(new URL("providers/app.js", import.meta.url))];
  await build({ entryPoints, bundle: true, minify: true, format: "esm", platform: "browser", conditions: ["worker"], outdir: folder });
  const options = "--data data --config vivarium.toml --schema schema.graphql --functions app.js";
  return startServer(process.env.VIVARIUM_BINARY, ["serve", ...options.split(" ")], { cwd: folder });
}

/** The status, and after a 2xx the body. */
async function post(path, headers, body = BODY) {
  const response = await fetch(`${url}/hooks/${path}`, { method: "POST", headers, body });
  const answer = await response.text();
  return response.ok ? `${response.status} ${answer}` : response.status;
}

for (const hook of ["stripe", "stripePackage"]) {
  test(`${hook} accepts what Stripe's package signs, under both secrets of a rotation`, async () => {
    const header = (secret, timestamp = now()) => Stripe.webhooks.generateTestHeaderString({ payload: BODY, secret, timestamp });
    const [current, previous] = SECRETS.stripe;
    const twice = header(previous).replace(",v1=", `,v1=${"0".repeat(64)},v1=`);
    for (const signature of [header(current), twice]) assert.equal(await post(hook, { "stripe-signature": signature }), '200 "evt_ä😀"');
    for (const signature of [header("whsec_another"), header(current, now() - 3600), ""]) {
      assert.equal(await post(hook, { "stripe-signature": signature }), 401);
    }
  });
}

for (const hook of ["standard", "standardPackage"]) {
  test(`${hook} accepts what the package of Standard Webhooks signs`, async () => {
    const headers = (time) => ({
      "webhook-id": "msg_1",
      "webhook-timestamp": String(time),
      "webhook-signature": `v1,AAAA ${new Webhook(SECRETS.standard[0]).sign("msg_1", new Date(time * 1000), BODY)}`,
    });
    assert.equal(await post(hook, headers(now())), '200 "evt_ä😀"');
    assert.equal(await post(hook, headers(now()), "{}"), 401);
    assert.equal(await post(hook, headers(now() - 3600)), 401);
  });
}

async function notify(id) {
  const body = JSON.stringify({ query: "mutation ($id: String) { notify(id: $id) }", variables: { id } });
  const response = await fetch(`${url}/graphql`, { method: "POST", headers: { "content-type": "application/json" }, body });
  assert.deepEqual((await response.json()).data, { notify: null });
}

/** The next webhook, which the package accepts under both secrets of a rotation. It is answered with this status. */
async function receive(status) {
  const [headers, body, response] = await once(provider, "webhook");
  response.writeHead(status).end();
  for (const secret of SECRETS.partner) assert.deepEqual(new Webhook(secret).verify(body, headers), { type: "paid ä😀" });
  assert.throws(() => new Webhook(SECRETS.standard[0]).verify(body, headers), /No matching signature/);
  return { id: headers["webhook-id"], time: Number(headers["webhook-timestamp"]), key: headers["idempotency-key"] };
}

test("each attempt at a Standard Webhook is signed at its own time, with the same id", async () => {
  const [first] = await Promise.all([receive(503), notify()]);
  assert.equal(first.id, first.key);
  while (now() <= first.time) await setTimeout(100);
  let second;
  const received = receive(200).then((webhook) => (second = webhook));
  // A request whose failure is not recorded yet is left alone.
  const retry = () => promisify(execFile)(process.env.VIVARIUM_BINARY, ["jobs", "retry", "--waiting"], { env: { ...process.env, VIVARIUM_URL: url } });
  while (!second) await Promise.race([received, retry().then(() => setTimeout(500))]);
  assert.equal(second.id, first.id);
  assert.ok(second.time > first.time);
  const [own] = await Promise.all([receive(200), notify("msg_1")]);
  assert.equal(own.id, "msg_1");
});

test("GitHub's own example and a large event are accepted", async () => {
  const example = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
  assert.equal(await post("github", { "x-hub-signature-256": example }, "Hello, World!"), "200 13");
  const body = "x".repeat(1_000_000);
  const signature = `sha256=${createHmac("sha256", SHARED).update(body).digest("hex")}`;
  assert.equal(await post("github", { "x-hub-signature-256": signature }, body), "200 1000000");
});

test("Slack's challenge is answered", async () => {
  const time = now();
  const body = '{"challenge":"c"}';
  const signature = `v0=${createHmac("sha256", SHARED).update(`v0:${time}:${body}`).digest("hex")}`;
  assert.equal(await post("slack", { "x-slack-request-timestamp": time, "x-slack-signature": signature }, body), `200 ${body}`);
});

test("Meta's handshake gets its challenge as text, and only a hook that says so takes a GET", async () => {
  const handshake = (hook, token) =>
    fetch(`${url}/hooks/${hook}?${new URLSearchParams({ "hub.mode": "subscribe", "hub.challenge": "<1 ä>", "hub.verify_token": token })}`);
  const accepted = await handshake("meta", SECRETS["meta-handshake"][0]);
  const headers = ["content-type", "content-security-policy", "cache-control"].map((name) => accepted.headers.get(name));
  assert.deepEqual([await accepted.text(), ...headers], ["<1 ä>", "text/plain; charset=utf-8", "sandbox", "no-store"]);
  assert.equal((await handshake("meta", SHARED)).status, 401);
  const refused = await handshake("github", SHARED);
  assert.deepEqual([refused.status, refused.headers.get("allow")], [405, "POST"]);
});

test("Discord's Ed25519 signature is checked", async () => {
  const signature = sign(null, Buffer.from(`17${BODY}`), discordKeys.privateKey).toString("hex");
  assert.equal(await post("discord", { "x-signature-timestamp": "17", "x-signature-ed25519": signature }), '200 {"type":1}');
  assert.equal(await post("discord", { "x-signature-timestamp": "18", "x-signature-ed25519": signature }), 401);
});

test("a token counts in a header of its own and in Authorization", async () => {
  assert.equal(await post("telegram", { "x-telegram-bot-api-secret-token": SHARED }), "204 ");
  assert.equal(await post("bearer", { authorization: `Bearer ${SHARED}` }), "200 true");
  for (const hook of ["telegram", "bearer"]) assert.equal(await post(hook, {}), 401);
});

test("Twilio's signature covers the URL and the sorted form", async () => {
  const signature = createHmac("sha1", SHARED).update("https://api.example.com/hooks/twilio?a=%20bBodyhi thereTo+1").digest("base64");
  assert.equal(await post("twilio?a=%20b", { "x-twilio-signature": signature }, "To=%2B1&Body=hi+there"), "200 <Response/>");
});

test("a nested form has the bytes that Stripe's client sends", async () => {
  const form = {
    mode: "subscription",
    line_items: [{ price: "price_1", quantity: 2 }, { price_data: { unit_amount: 1950, product_data: { images: ["https://example.com/a?b=c&d"] } } }],
    payment_method_types: ["card", "sepa_debit"],
    metadata: { "ä b": "100% (it's *new*!) 😀", cleared: null, empty: "" },
    automatic_tax: { enabled: true },
    discounts: [],
  };
  const client = new Stripe("sk_test_1", { protocol: "http", host: "127.0.0.1", port, telemetry: false });
  const [[theirs]] = await Promise.all([once(provider, "form"), client.checkout.sessions.create(form)]);
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ query: "mutation ($form: JSON!) { send(form: $form) }", variables: { form } });
  const ours = once(provider, "form");
  assert.deepEqual((await (await fetch(`${url}/graphql`, { method: "POST", headers, body })).json()).data, { send: null });
  assert.deepEqual(await ours, [theirs]);
});
