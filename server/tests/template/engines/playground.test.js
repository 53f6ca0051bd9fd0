// A short pass over the playground of the demo in each engine. The playground's own tests run in Chromium.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { startServer } from '../../../../tools/harness/process.mjs';
import { ENGINES, KEYS, Tab, until } from './tab.js';

const folder = mkdtempSync(join(tmpdir(), 'vivarium-engines-'));
const demo = startServer(process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh'), [
  'demo',
  '--data',
  join(folder, 'data'),
]);
const url = await demo.listens();

after(async () => {
  await demo.stop();
  rmSync(folder, { recursive: true });
});

async function request(/** @type {string} */ query) {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ query }) };
  const { data, errors } = await (await fetch(`${url}/graphql`, init)).json();
  assert.equal(errors, undefined);
  return data;
}

/** Runs in the page, and collects what it throws from now on. */
function collectErrors() {
  /** @type {string[]} */
  const errors = [];
  Object.assign(window, { errors });
  addEventListener('error', event => errors.push(event.message));
  addEventListener('unhandledrejection', event => errors.push(String(event.reason)));
}

for (const engine of Object.keys(ENGINES)) {
  suite(engine, () => {
    /** @type {Tab} */
    let tab;
    const errors = () => tab.run(() => Reflect.get(window, 'errors'));
    const go = (/** @type {string} */ hash) => tab.run(hash => location.assign(hash), hash);

    /** Replaces the text of the page's first editor, and runs it. */
    async function runText(/** @type {string} */ text) {
      await tab.click('.cm-content[contenteditable=true]');
      await tab.press(KEYS.control, 'a');
      await tab.type(text);
      await tab.press(KEYS.control, KEYS.enter);
    }

    before(async () => {
      tab = await Tab.open(engine);
      await tab.visit(url);
      await tab.run(collectErrors);
      await tab.find('nav.rail');
    });
    after(() => tab.close());

    test('every page opens without an error', async () => {
      const names = await tab.texts('nav.rail a');
      assert.ok(names.length > 10, `${names}`);
      for (const name of names) {
        await tab.click('nav.rail a', name);
        await tab.find('nav.rail a[aria-current]', name);
        await until(`the page ${name}`, async () => `${await tab.texts('#main')}`.length > 100);
        assert.deepEqual([await errors(), await tab.texts('#main [role=alert]:not(:empty)')], [[], []], name);
      }
    });

    test('an operation and a statement are typed and run', async () => {
      await go('#/query');
      await tab.find('.cm-content[aria-label=Operation]', '{');
      await runText('{ product(by: { sku: "ZZ-14" }) { title } }');
      await tab.find('.cm-content[aria-label=Result]', 'ZZ plant');

      await tab.click('nav.rail a', 'SQL');
      await tab.find('.cm-content:not([aria-label=Operation], [aria-label=Result], [aria-label=Variables])');
      await runText('select 6 * 7000');
      await tab.find('td', '42000');
      assert.deepEqual(await errors(), []);
    });

    test("the grid follows another client's write, and commits an edit", async () => {
      const title = `Written for ${engine}`;
      await go('#/data/Product');
      await tab.find('td', 'ZZ-14');
      await request(`mutation { updateProduct(by: { sku: "ZZ-14" }, data: { title: "${title}" }) { product { id } } }`);
      await tab.click('td', title);
      await tab.type(`ZZ plant${KEYS.enter}`);
      await tab.click('button:enabled', 'Commit');
      const stored = async () => (await request('{ product(by: { sku: "ZZ-14" }) { title } }')).product.title;
      await until('the commit', async () => (await stored()) === 'ZZ plant');
      assert.deepEqual(await errors(), []);
    });
  });
}
