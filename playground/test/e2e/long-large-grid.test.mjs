//! The grid with 500 fields, under a stream of commits, and with as many pending changes as it takes.

import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, shot, watchTasks } from './stage.mjs';

/** With the id, as many as a collection can have. */
const FIELDS = Array.from({ length: 499 }, (_, at) => `f${at}`);
const SCHEMA = `type Wide @collection { id: ID! ${FIELDS.map(name => `${name}: Int`).join(' ')} }
type Tick @collection { id: ID! number: Int! @unique name: String count: Int! }`;
/** A release build takes GRID_ROWS=1000000. */
const ROWS = Number(process.env.GRID_ROWS ?? 20_000);
const WRITERS = 16;
/** While somebody types or scrolls. */
const TASK_MS_MAX = 100;

describe('a large grid', () => {
  let server;
  let chrome;
  const create = (name, data) =>
    server.data(`mutation ($data: [${name}Create!]!) { create${name}s(data: $data) { affectedCount } }`, { data });
  before(async () => {
    server = await new Server(SCHEMA).start();
    chrome = await browser();
    await create(
      'Wide',
      Array.from({ length: 100 }, (_, row) => Object.fromEntries(FIELDS.map((name, at) => [name, row * 1_000 + at]))),
    );
    for (let from = 0; from < ROWS; from += 1_000)
      await create(
        'Tick',
        Array.from({ length: 1_000 }, (_, at) => ({ number: from + at, count: 0 })),
      );
  });
  afterEach(closePages);
  after(() => server?.remove());

  const show = async name => {
    const watched = await open(chrome, server, { hash: `#/data/${name}` });
    await watched.page.getByRole('button', { name: 'Live updates' }).waitFor();
    return watched;
  };
  const within = async (context, work) => {
    const longest = await watchTasks(chrome);
    await work();
    const millis = await longest();
    context.diagnostic(`longest task: ${Math.round(millis)} ms`);
    assert.ok(millis < TASK_MS_MAX, `a task took ${millis} ms`);
  };

  test('500 fields are scrolled through and typed into', async context => {
    const watched = await show('Wide');
    const { page } = watched;
    await page.getByRole('gridcell', { name: '1000', exact: true }).click();
    await within(context, async () => {
      for (const key of ['End', 'PageDown', 'PageDown', 'ArrowLeft']) await page.keyboard.press(key);
      await page.keyboard.type('12345');
      await page.keyboard.press('Enter');
    });
    await page
      .locator('.pending')
      .getByText(/f497 \d+497 → 12345/)
      .waitFor();
    assert.ok((await page.getByRole('columnheader').count()) < 40, 'only columns in sight are drawn');
    // No row in sight stays undrawn.
    await page.waitForFunction(() => {
      const box = document.querySelector('.records .gridbox').getBoundingClientRect();
      const gaps = [...document.querySelectorAll('.records .spacer')].map(gap => gap.getBoundingClientRect());
      return gaps.every(gap => gap.bottom <= box.top || gap.top >= box.bottom);
    });
    await shot(page, 'grid-wide');
    await watched.accessible('500 fields');
    await watched.clean();
  });

  test('a cell is typed into while its neighbours are written as fast as the server commits', async context => {
    const watched = await show('Tick');
    const { page } = watched;
    let commits = 0;
    let isWriting = true;
    const began = performance.now();
    const writers = Array.from({ length: WRITERS }, async (_, at) => {
      const query = 'mutation ($n: Int!) { updateTick(by: { number: $n }, increment: { count: 1 }) { __typename } }';
      for (; isWriting; commits += 1) await server.data(query, { n: at + 1 });
    });
    const cell = (row, column) => page.locator(`[aria-rowindex="${row + 2}"] > [aria-colindex="${column}"]`);
    try {
      await page.locator('.fresh').first().waitFor();
      await cell(0, 3).click();
      await within(context, async () => {
        await page.keyboard.type('typed while the rows around it change', { delay: 30 });
        await page.keyboard.press('Enter');
      });
      await page.keyboard.press('Control+Shift+s');
      await page.getByText('Committed 1 change.').waitFor();
    } finally {
      isWriting = false;
      await Promise.all(writers);
    }
    context.diagnostic(`${Math.round((1_000 * commits) / (performance.now() - began))} commits a second`);
    const { tick } = await server.data('{ tick(by: { number: 1 }) { count } }');
    await cell(1, 4).getByText(String(tick.count), { exact: true }).waitFor();
    assert.equal(await cell(0, 3).textContent(), 'typed while the rows around it change');
    await watched.clean();
  });

  test('1,000 records are changed in one transaction, and rows far down are live', async context => {
    const watched = await show('Tick');
    const { page } = watched;
    await page.getByLabel('Select the listed records').check();
    await page.getByRole('button', { name: 'Select the first 1,000' }).click();
    await page.getByText('1,000 selected').waitFor();
    await page.getByRole('button', { name: 'Set a field…' }).click();
    await page.getByLabel('Field', { exact: true }).selectOption('count');
    await page.getByLabel('Value').fill('-7');
    await page.keyboard.press('Enter');
    await page.getByText('1,000 pending changes').waitFor();
    await page.locator('[aria-rowindex="3"] > [aria-colindex="3"]').click();
    await within(context, async () => {
      await page.keyboard.type('one more');
      for (const key of ['Enter', ...Array(20).fill('PageDown')]) await page.keyboard.press(key);
    });
    await page.keyboard.press('Control+Shift+s');
    await page.getByText('Committed 1,000 changes.').waitFor();
    const { ticks } = await server.data(
      '{ ticks(first: 1000, where: { count: { eq: -7 } }) { nodes { _meta { version } } } }',
    );
    assert.equal(ticks.nodes.length, 1_000);
    assert.equal(new Set(ticks.nodes.map(node => node._meta.version)).size, 1);
    const number = await page.locator('tr:has(td:focus) > [aria-colindex="2"]').textContent();
    await server.data(`mutation { updateTick(by: { number: ${number} }, data: { name: "far down" }) { __typename } }`);
    await page.locator('td:focus').getByText('far down').waitFor();
    await watched.clean();
  });
});
