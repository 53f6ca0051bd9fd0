//! From the demo's tour to an app: queries by clicking, history, snippets, SQL and buckets, in one page.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { psql, shell } from './runners.mjs';
import { downloadOf, IS_LONG, open, shot, shows, startDemo, textOf, write } from './stage.mjs';

const LOOKS = [
  { scheme: 'dark', width: 1440 },
  ...(IS_LONG
    ? [
        { scheme: 'light', width: 1024 },
        { scheme: 'light', width: 390 },
      ]
    : []),
];

for (const { scheme, width } of LOOKS) {
  describe(`tour, builder, snippets, SQL and buckets, ${scheme} at ${width}`, () => {
    let server;
    let watched;
    let page;
    before(async () => {
      server = await startDemo();
      watched = await open(await browser(), server, { scheme, width });
      page = watched.page;
    });
    after(async () => {
      await closePages();
      await server?.remove();
    });

    const button = (name, within = page) => within.getByRole('button', { name, exact: typeof name === 'string' });
    const tab = name => page.getByRole('tab', { name, exact: true }).last().click();
    const pane = name =>
      width < 836 && page.getByRole('tablist', { name: 'Panes' }).getByRole('tab', { name, exact: true }).click();
    const go = hash => page.evaluate(to => location.assign(to), hash);
    const cell = name => page.getByRole('cell', { name, exact: true }).first();
    const shown = async (language, name = 'Snippet') => {
      await tab(language);
      return page.getByRole('tabpanel', { name: language }).getByRole('region', { name }).textContent();
    };
    /** axe takes a second each time, so the default run leaves out the states that differ little from another. */
    const inspect = async (name, { always = false } = {}) => {
      await shot(page, `${name}-${scheme}-${width}`);
      assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= width, name);
      if (always || IS_LONG) await watched.accessible(name);
    };

    test('the demo opens with a tour: a relation, a live query, the past, search, a function, a trigger, a job', async () => {
      const tour = page.getByRole('region', { name: 'Tour' });
      await shows(page, 'Result', '"quantity"');
      await inspect('tour-relation', { always: true });
      await button('Next →', tour).click();
      await cell('31').waitFor();
      await button('Sell one', tour).click();
      await cell('30').waitFor();
      await inspect('tour-live');
      await button('Next →', tour).click();
      await shows(page, 'Result', '"stock": 31');
      await button('Now', tour).click();
      await shows(page, 'Result', '"stock": 30');
      await inspect('tour-past');
      await button('Before the sale', tour).click();
      await shows(page, 'Result', '"stock": 31');
      // A new page knows no version before that sale.
      await page.reload();
      assert.ok(await button('Before the sale', tour).isDisabled());
      await button('Next →', tour).click();
      await shows(page, 'Result', 'Boston fern');
      await inspect('tour-search');
      await button('Next →', tour).click();
      await shows(page, 'Operation', 'PlaceOrder');
      await button('Place the order', tour).click();
      await shows(page, 'Result', '"stock": 25');
      await inspect('tour-function');
      await button('Next →', tour).click();
      const { stock } = (await server.data('{ product(by: { sku: "ALO-VER-12" }) { stock } }')).product;
      await cell(String(stock)).waitFor();
      await button('Cancel the order', tour).click();
      await cell(String(stock + 2)).waitFor();
      await inspect('tour-trigger');
      await button('Next →', tour).click();
      await button('Order and do not pay', tour).click();
      await page.getByRole('row', { name: /20102.*CANCELLED/ }).waitFor();
      await inspect('tour-job');
      assert.equal(await page.locator('[aria-label="Open operations"] [role=tab]').count(), 1);
      await button('End the tour').click();
      await tour.waitFor({ state: 'detached' });
    });

    test('a query is built by clicking, and undone step by step', async () => {
      await pane('Operation');
      await button('New tab').click();
      await page.getByRole('tab', { name: 'untitled' }).waitFor();
      await pane('Schema');
      const docs = page.getByRole('region', { name: 'Documentation' });
      const tick = name => docs.getByRole('checkbox', { name, exact: true });
      await docs.getByRole('checkbox', { checked: true }).first().waitFor({ state: 'detached' });
      await tick('products').check();
      await tick('id').uncheck();
      await tick('description').uncheck();
      await tick('stock').press('Space');
      await button('Filter by stock').click();
      await docs.getByLabel('Value for stock').fill('1,5');
      await docs.getByText('Write a whole number.').waitFor();
      await docs.getByLabel('Value for stock').fill('30');
      await docs.getByLabel('Operator for stock').selectOption('eq');
      await button('Sort by sku').click();
      await tick('parcel').check();
      await inspect('builder', { always: true });
      await pane('Operation');
      const text = async () => (await textOf(page, 'Operation')).replace(/\s+/g, ' ').trim();
      const start =
        'query Products { products( where: { stock: { eq: 30 } } orderBy: { sku: ASC } ) { nodes { sku title stock';
      assert.equal(await text(), `${start} parcel { grams alive } } } }`);
      await page.getByRole('textbox', { name: 'Operation' }).press('Control+z');
      assert.equal(await text(), `${start} } } }`);
      await page.keyboard.press('Control+Enter');
      await shows(page, 'Result', 'ZZ plant');
    });

    test('a run is found in the history, and keeps its name', async () => {
      await pane('Schema');
      await tab('History');
      await page.getByLabel('Search the history').fill('STOCK eq');
      await button('Name Products').click();
      assert.equal(await page.getByRole('region', { name: 'History' }).getByRole('listitem').count(), 1);
      await page.getByLabel('Name of the run').fill('<b>Thirty</b> left');
      await page.keyboard.press('Enter');
      await button('Rename <b>Thirty</b> left').and(page.locator(':focus')).waitFor();
      await page.getByLabel('Search the history').fill('');
      await inspect('history');
      await button('Clear history').click();
      await page.getByRole('list', { name: 'Recent runs' }).waitFor({ state: 'detached' });
      await page.getByRole('list', { name: 'Named runs' }).getByText('<b>Thirty</b> left').waitFor();
    });

    test('the snippets of the dialog run as they are shown', async () => {
      await pane('Operation');
      await button('Use in my app').click();
      assert.match(await shown('TypeScript'), new RegExp(`connect\\({ url: '${server.url}' }\\)`));
      await inspect('snippet-typescript', { always: true });
      assert.match(await shell(await shown('curl')), /"title":"ZZ plant"/);
      assert.match(await shell(await shown('REST')), /"title":"ZZ plant"/);
      await inspect('snippet-rest');
      const sql = await shown('SQL');
      assert.match(await psql(await shown('SQL', 'Setup'), sql), /^ZZ-14\|ZZ plant\|30$/m);
      await button('Copy the snippet').click();
      await button('Copied the snippet').waitFor();
      assert.equal(await page.evaluate(() => navigator.clipboard.readText()), sql);
      await inspect('snippet-sql');
      await page.getByRole('button', { name: 'Open in the SQL console' }).click();
      await button(/^Run selection/).click();
      await cell('ZZ plant').waitFor();
    });

    test('Data gives a snippet for its collection, search and order', async () => {
      await go('#/data/Customer?search=behrens&orderBy=-name');
      await button('Use in my app').click();
      const rows = await psql(await shown('SQL', 'Setup'), await shown('SQL'));
      const rest = JSON.parse(await shell(await shown('REST')));
      assert.ok(rest.nodes.some(one => one.name === 'Annika Behrens') && rest.nodes.length < 5);
      assert.deepEqual(
        rows.match(/^[^|]+/gm),
        rest.nodes.map(one => one.id),
      );
    });

    test("the demo's products are searched by their words, also through the snippet", async () => {
      await page.keyboard.press('Escape');
      await go('#/data/Product');
      await page.getByLabel('Search the records').fill('bostn fer');
      await page.locator('mark', { hasText: 'Boston' }).first().waitFor();
      await inspect('product-search');
      await page.getByLabel('Search the records').fill('snk-12');
      await page.getByRole('gridcell', { name: 'Snake plant' }).waitFor();
      await inspect('product-key');
      await button('Use in my app').click();
      assert.equal(JSON.parse(await shell(await shown('curl'))).data.products.nodes[0].sku, 'SNK-12');
      await page.keyboard.press('Escape');
      await page.getByLabel('Search the records').fill('bostn fer');
      await page.locator('mark', { hasText: 'Boston' }).first().waitFor();
      await button('Use in my app').click();
      assert.equal(JSON.parse(await shell(await shown('REST'))).nodes[0].title, 'Boston fern');
      await go('#/sql');
    });

    test('the SQL console shows errors at their place, and asks before it writes', async () => {
      const run = async sql => {
        await write(page, 'SQL', sql);
        await page.keyboard.press('Control+Enter');
      };
      await pane('Tables');
      await button('Columns of customers').click();
      await button('customers').click();
      await cell('Annika Behrens').waitFor();
      await inspect('sql', { always: true });
      await run("SELECT '🌱';\nSELECT nothing FROM products");
      await page.getByRole('alert').getByText('42703').waitFor();
      await page.locator('.cm-line').nth(1).locator('.cm-lintRange-error').waitFor();
      await inspect('sql-error');

      const stock = async () => (await server.data('{ product(by: { sku: "ZZ-14" }) { stock } }')).product.stock;
      await run("UPDATE products SET stock = 7 WHERE sku = 'ZZ-14'; SELECT 1 / 0");
      await button('Run and write').click();
      await page.getByText('are rolled back').waitFor();
      await run("UPDATE products SET stock = 7 WHERE sku = 'ZZ-14' RETURNING '<b>done</b>'");
      await button('Run and write').waitFor();
      assert.equal(await stock(), 30);
      await inspect('sql-write');
      await button('Run and write').click();
      await cell('<b>done</b>').waitFor();
      assert.equal(await stock(), 7);
    });

    test('the CSV file of a SQL result has the names of its columns', async () => {
      await go('#/sql');
      await pane('Console');
      await write(page, 'SQL', 'SELECT 1 AS "Price, in €", 2 AS "=2", 3');
      await page.keyboard.press('Control+Enter');
      await page.getByRole('columnheader', { name: 'Price, in €' }).waitFor();
      const file = await downloadOf(page, () => button('Download CSV').click());
      assert.equal(file.trim(), `"Price, in €",'=2,?column?\r\n1,2,3`);
    });

    test('entries of a bucket are live, and are written only if valid and unchanged', async () => {
      const url = `${server.url}/kv/carts/ann`;
      await go('#/buckets');
      await page.getByText('No buckets yet').waitFor();
      await inspect('buckets-empty');
      await button('New bucket').last().click();
      await page.getByLabel('Name').fill('carts');
      await button('Open').click();
      await button('Add an entry').click();
      await page.getByLabel('Key', { exact: true }).fill('ann');
      await go('#/sql');
      await page.getByRole('heading', { name: 'SQL' }).waitFor({ state: 'attached' });
      await go('#/buckets');
      await button('Continue it').click();
      await page.getByText('This is what you typed earlier.').waitFor();
      await page.getByLabel('Key', { exact: true }).and(page.locator(':focus')).waitFor();
      await page.keyboard.type('ann');
      await inspect('buckets-draft');
      await write(page, 'Value', 'seven');
      await page.keyboard.press('Control+Enter');
      await page.getByText('This is not JSON').waitFor();
      await write(page, 'Value', '{"n":9223372036854775807}');
      await page.getByLabel('Expires').selectOption('hours');
      await button('Save').click();
      await cell('{"n":9223372036854775807}').waitFor();
      const first = await fetch(url);
      assert.equal(await first.text(), '{"n":9223372036854775807}');

      await button('ann').click();
      await write(page, 'Value', '"mine"');
      await fetch(url, { method: 'PUT', body: '"theirs"' });
      await page.getByText('"theirs"').waitFor({ state: 'attached' });
      await button('Save').click();
      await page.getByText('It was changed in the meantime').waitFor();
      await page.getByText('It no longer expires. Overwriting keeps that.').waitFor();
      await inspect('buckets', { always: true });
      await button('Overwrite it').click();
      await cell('"mine"').waitFor();
      assert.ok(first.headers.has('vivarium-expires'));
      assert.equal((await fetch(url)).headers.get('vivarium-expires'), null, 'the other client removed the expiry');

      await button('ann').click();
      await button('Delete').click();
      await button('Delete', page.getByRole('dialog')).click();
      await page.getByText('This bucket has no entries').waitFor();
      assert.equal((await fetch(url)).status, 404);
    });

    test('the tour goes on in the database with rules, and views it as a user', async () => {
      await go('#/query?tour=users');
      await shows(page, 'Operation', 'AddTwoUsers');
      await page.locator('.tour :focus').waitFor();
      await button('Add Ada and Bob').click();
      await shows(page, 'Result', '"created": true');
      await page.getByText('Ada and Bob can sign in with “water the fern”.').waitFor();
      await inspect('tour-users');
      for (const email of ['ada@example.com', 'bob@example.com'])
        assert.ok((await server.send('/db/todos/auth/sign-in', { email, password: 'water the fern' })).ok, email);
      await button('Next →').click();
      await shows(page, 'Result', 'tulip');
      await button('As Ada').click();
      await page.getByText('Viewing as').waitFor();
      await shows(page, 'Result', 'Water the fern');
      assert.doesNotMatch(await textOf(page, 'Result'), /tulip/);
      await inspect('tour-view');
      await button('8 Two users').click();
      await page.getByRole('button', { name: /^Stop viewing as ada/ }).waitFor();
      assert.equal(await button('Add Ada and Bob').count(), 0);
      await button('Next →').click();
      await button('Finish →').click();
      await page.getByText('"View as" does not apply').waitFor();
      await watched.clean();
    });

    if (IS_LONG) {
      test('long: the SQL console completes names, cuts a long result, saves it, and cancels', async () => {
        await page.goto(`${server.url}/#/sql`);
        await pane('Tables');
        await button('order_lines').click();
        await write(page, 'SQL', 'SELECT * FROM customers ORDER BY loyal');
        await page.keyboard.press('Control+Space');
        await page.getByRole('option', { name: /^loyalty_points/ }).click();
        assert.match(await textOf(page, 'SQL'), /BY loyalty_points$/);

        await write(page, 'SQL', "SELECT '=1+1' AS sum, -1 AS sum FROM customers a, customers b");
        await page.keyboard.press('Control+Enter');
        await page.getByText('Only the first 1,000 rows are shown.').waitFor();
        await inspect('sql-long');
        const [download] = await Promise.all([page.waitForEvent('download'), button('Download CSV').click()]);
        const lines = readFileSync(await download.path(), 'utf8')
          .trim()
          .split(/\r?\n/);
        assert.deepEqual([lines.length, ...lines.slice(0, 2)], [1_001, 'sum,sum_', "'=1+1,-1"]);

        await write(page, 'SQL', 'SELECT count(*) FROM order_lines a, order_lines b, order_lines c, order_lines d');
        await page.keyboard.press('Control+Enter');
        await button(/^Cancel/).click();
        await page
          .getByRole('alert')
          .getByText(/^Cancelled|57014/)
          .waitFor();
      });

      test('long: Docs and SQL lead on in an empty database', async () => {
        await server.send('/db', { name: 'empty' });
        await page.goto(`${server.url}/?db=empty`);
        await pane('Schema');
        const docs = page.getByRole('region', { name: 'Documentation' });
        await docs.getByText('No collections yet').waitFor();
        await inspect('docs-empty');
        await button('Query', docs).click();
        assert.doesNotMatch(await docs.innerText(), /`|vivarium schema/);
        await go('#/sql');
        await pane('Tables');
        await button('Insert an example').click();
        await inspect('sql-empty');
        await button(/^Run/).click();
        await button('Run and write').click();
        await pane('Tables');
        await button('Columns of notes').waitFor();
        await watched.clean();
      });

      test('long: a key that is no admin reads a bucket under its rule, and is in no snippet', async () => {
        await server.createKey('root', 'admin');
        const { sdl } = (await server.admin('{ schema { sdl } }')).schema;
        await server.apply(`${sdl}\nextend schema @bucket(name: "flags", to: [READ], role: "reader")`);
        await server.data('mutation { putKv(bucket: "flags", key: "sale", value: true) { entry { key } } }');
        const key = await server.createKey('reader', 'reader');
        await page.goto(`${server.url}/#key=${key}`);
        await button('Signed in as reader').waitFor();
        await go('#/buckets/flags');
        await button('Use in my app').click();
        const snippet = await shown('curl');
        assert.ok(!snippet.includes(key));
        assert.match(await shell(snippet, { VIVARIUM_KEY: key }), /"key":"sale"/);
        await page.keyboard.press('Escape');
        await button('sale').click();
        await shows(page, 'Value', 'true');
        assert.equal(await button(/^(Save|Delete|New entry)$/).count(), 0);
        await inspect('buckets-reader');
      });
    }
  });
}
