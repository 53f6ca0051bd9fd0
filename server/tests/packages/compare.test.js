// Runs the same code in Node and, bundled, in a function, and compares the results. edges.js has what differs on purpose.
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { after, test } from "node:test";
import draw, { KINDS } from "./generated/index.js";
import { testEdges } from "./edges.js";
import { start } from "./server.js";

/** The draws of one call, which stay below the limit on steps. */
const BATCH = 100;
const BATCHES = process.env.LONG_TESTS ? 30 : 1;
const ZONES = ["UTC", "Europe/Berlin", "Europe/London", "America/New_York", "America/Sao_Paulo", "America/St_Johns", "Asia/Tokyo", "Australia/Lord_Howe"];

const server = await start(process.env.VIVARIUM_BINARY);
after(() => server.stop());

for (const file of readdirSync(new URL("packages", import.meta.url))) {
  test(`the package in ${file} answers as in Node`, async () => {
    const { default: run } = await import(`./packages/${file}`);
    await server.apply(`packages/${file}`);
    assert.deepEqual(await server.run(), JSON.parse(JSON.stringify(await run())));
  });
}

test("generated inputs get the answers of Node", async (context) => {
  await server.apply("generated/index.js");
  const scope = sharedScope(context);
  for (const kind of Object.keys(KINDS)) {
    await context.test(kind, async () => {
      for (let seed = 0; seed < BATCH * BATCHES; seed += BATCH) {
        const input = { kind, seed, count: BATCH, scope };
        const [actual, expected] = await Promise.all([server.run(input), draw(input)]);
        for (const [at, each] of expected.entries()) assert.deepEqual(actual[at], each, `for ${each[0]}:\n${JSON.stringify(actual[at][1])}, but Node:\n${JSON.stringify(each[1])}`);
        assert.ok(expected.filter(([, outcome]) => !outcome?.threw).length >= BATCH / 5, "too few draws are valid");
      }
    });
  }
});

test("what Node cannot judge", (context) => testEdges(context, server));

/** Each release of CLDR changes some texts, so a Node with another one is asked only for American English. */
function sharedScope(context) {
  const [header, locales] = readFileSync(new URL("../../../script/src/globals/locales.txt", import.meta.url), "utf8").split("\n");
  if (header.includes(`CLDR ${process.versions.cldr}.`)) {
    const all = [...JSON.parse(locales.split(" ")[1]), "en", "de", "pt"];
    return { locales: all, zones: ZONES, zoneStyles: ["short", "long", "shortOffset", "longOffset"], hasSameData: true };
  }
  context.diagnostic(`this Node has CLDR ${process.versions.cldr}, so only en-US is compared`);
  return { locales: ["en-US"], zones: ZONES, zoneStyles: [] };
}
