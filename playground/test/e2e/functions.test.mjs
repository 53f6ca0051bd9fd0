//! Functions in a real browser against the real server: their page, and what Query and Schema show of them.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, SCHEMES, Server, shot, shows, write } from './stage.mjs';

const SDL = `type Order @collection @access(to: [READ], role: "user") @trigger(run: "ordered", on: [CREATED]) {
  id: ID!
  total: Int!
}

input Item { sku: String! quantity: Int! }

type Mutation {
  checkout(items: [Item!]!): Order! @function(role: ["user", "admin"])
  enqueue(delay: Duration): Boolean @function(role: "admin")
}

extend type Query { greeting(name: String!): String! @function(role: "public") }

extend schema
  @hook(name: "payments", run: "paid", secret: "payments")
  @schedule(run: "nightly", every: "P365D", offset: "PT3H")
`;

const MARKUP = '<img src=x alt=markup>';
const MODULE = `// A small shop.
export async function checkout({ items }, tx) {
  console.log('checking out', items.length, '${MARKUP}');
  if (!items.length) tx.fail('EMPTY', 'Add an item.');
  if (!items[0].sku) throw new Error('no such product');
  const { createOrder } = await tx.admin(\`mutation ($total: Int!) {
    createOrder(data: { total: $total }) { order { id } } }\`, { total: items[0].quantity });
  return createOrder.order.id;
}

export const greeting = ({ name }) => {
  console.log('greeting', name);
  return 'Hello, ' + name;
};

export function enqueue({ delay }, tx) {
  tx.later('remind', { note: '${MARKUP}' }, delay ?? undefined);
  return true;
}

export function remind(_, tx) {
  console.warn('nobody to remind');
  tx.fail('GONE', 'The customer is gone.');
}

export function ordered(changes) {
  if (changes.some(change => change.after.total < 0)) throw new RangeError('negative total');
}
export function paid() {}
export function nightly() {}
`;

const APPLY = `mutation ($sdl: String!, $text: String!) {
  applySchema(sdl: $sdl, functions: { name: "app.js", text: $text }) {
    __typename ... on InvalidSchema { errors { message } } } }`;

const activeLine = (page, text) => page.locator('[aria-label="Module"] .cm-activeLine', { hasText: text }).waitFor();

describe('functions', () => {
  let chrome;
  let server;
  before(async () => {
    server = new Server();
    // The page is open while another client applies the first function, which would close the server.
    server.options = ['--dev-access'];
    await server.start();
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const applyModule = async () => {
    const { applySchema } = await server.admin(APPLY, { sdl: SDL, text: MODULE });
    assert.deepEqual(applySchema, { __typename: 'AppliedSchema' });
  };

  test('the page says how to begin, and then shows the module with what calls it', async () => {
    const watched = await open(chrome, server, { hash: '#/functions' });
    const { page } = watched;
    await page.getByRole('heading', { name: 'No functions yet' }).waitFor();
    await watched.accessible('empty');
    await shot(page, 'functions-empty');
    const [sdl, text] = await page.locator('.functions-begin pre').allInnerTexts();
    await server.admin(APPLY, { sdl, text });
    assert.deepEqual(await server.data('{ greeting(name: "Ada") }'), { greeting: 'Hello, Ada' });

    await applyModule();
    await shows(page, 'Module', 'A small shop');
    const exported = name => page.locator('[aria-label="Exports"] li', { has: page.getByText(name, { exact: true }) });
    assert.match(await exported('checkout').innerText(), /mutation\s+\(items: \[Item!\]!\): Order!\s+for user, admin/);
    assert.match(await exported('ordered').innerText(), /trigger\s+Order created/);
    assert.match(await exported('nightly').innerText(), /every P365D, offset PT3H/);
    assert.match(await exported('remind').innerText(), /Not in the schema/);
    await exported('paid').getByText(`POST ${server.url}/hooks/payments`).waitFor();
    await page.getByRole('button', { name: 'remind', exact: true }).click();
    await activeLine(page, 'function remind');
    await watched.accessible('module');
    await shot(page, 'functions-module');
    await page.getByRole('button', { name: 'Open in Query: greeting' }).click();
    await shows(page, 'Operation', 'greeting(name: $name)');
    await watched.clean();
    await watched.context.close();
  });

  for (const scheme of SCHEMES) {
    test(`a call shows its console and its stack, which leads to the line, ${scheme}`, async () => {
      await applyModule();
      const watched = await open(chrome, server, { scheme });
      const { page } = watched;
      const functions = page.getByRole('list', { name: 'Functions' });
      await functions.waitFor();
      assert.deepEqual(await functions.locator('.field').allInnerTexts(), ['greeting', 'checkout', 'enqueue']);
      const run = async items => {
        await write(page, 'Operation', `mutation { checkout(items: ${items}) { total } }`);
        await page.keyboard.press('Control+Enter');
      };
      const [errors, lines] = ['Errors', 'Console'].map(name => page.getByRole('list', { name }));
      await run('[{ sku: "a", quantity: 2 }]');
      await shows(page, 'Result', '"total": 2');
      await lines.getByText(`checking out 1 ${MARKUP}`).waitFor();
      await run('[]');
      await errors.getByText('EMPTY').waitFor();
      await lines.getByText(`checking out 0 ${MARKUP}`).waitFor();
      await write(page, 'Operation', '{ greeting(name: "Ada") }');
      await page.keyboard.press('Control+Enter');
      await lines.getByText('greeting Ada').waitFor();

      await functions.getByRole('button', { name: 'checkout' }).click();
      await shows(page, 'Operation', 'checkout(items: $items)');
      await page.getByRole('button', { name: /^Run/ }).click();
      await errors.getByText('FUNCTION_FAILED').waitFor();
      await watched.accessible('failed');
      await shot(page, `functions-query-${scheme}`);
      await errors.getByRole('link', { name: /app\.js:5/ }).click();
      await activeLine(page, 'no such product');

      await page.getByRole('tab', { name: 'Log' }).click();
      const log = page.getByRole('list', { name: 'Log' });
      await log.getByText(`checking out 0 ${MARKUP}`).first().waitFor();
      assert.equal(await page.locator('main img').count(), 0);
      await watched.accessible('log');
      await shot(page, `functions-log-${scheme}`);
      await page.getByLabel('Filter the log').fill('no such');
      await log.getByText('checking out').first().waitFor({ state: 'detached' });
      await log.getByRole('link').first().click();
      await activeLine(page, 'no such product');
      await watched.clean();
      await watched.context.close();
    });
  }

  test('jobs are paused, retried, resumed and dropped, at 390 pixels', async () => {
    await applyModule();
    await server.data('mutation { now: enqueue later: enqueue(delay: "PT1H") }');
    const watched = await open(chrome, server, { hash: '#/functions/jobs', scheme: 'light', width: 390, height: 844 });
    const { page } = watched;
    const [failed, waiting] = ['Failed', 'Waiting'].map(name => page.getByRole('region', { name }));
    const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
    await failed.getByText('The customer is gone.').waitFor();
    await failed.getByText(MARKUP).waitFor();
    const { functionLog } = await server.admin('{ functionLog { function text } }');
    assert.ok(functionLog.some(line => line.function === 'remind' && line.text.includes('The customer is gone.')));
    await press(waiting, 'Pause');
    await page.getByText('An admin paused them.').waitFor();
    await watched.accessible('paused');
    await shot(page, 'functions-jobs');
    assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 390);

    await press(failed, 'Retry remind');
    await failed.getByText('No jobs have failed.').waitFor();
    await waiting.getByText('remind', { exact: true }).nth(1).waitFor();
    await press(page, 'Resume');
    await press(failed, 'Drop all');
    await server.data('mutation { enqueue }');
    await page.getByText('2 failed').waitFor();
    await press(page.getByRole('dialog'), 'Drop');
    await page.getByText('Dropped 1 job.').waitFor();
    await page.getByText('1 failed').waitFor();
    await failed.getByRole('listitem').nth(1).waitFor({ state: 'detached' });
    await press(failed, 'Drop all');
    await press(page.getByRole('dialog'), 'Drop');
    await failed.getByText('No jobs have failed.').waitFor();
    await press(waiting, 'Drop remind');
    await press(page.getByRole('dialog'), 'Drop');
    await waiting.getByText('remind', { exact: true }).waitFor({ state: 'detached' });
    const status = await server.admin('{ jobStatus { paused failed } jobs { name } }');
    assert.deepEqual(status, { jobStatus: { paused: null, failed: 0 }, jobs: [{ name: 'nightly' }] });
    await watched.clean();
    await watched.context.close();
  });

  test('an import that would fire a trigger waits for a consent, which ends with its file', async () => {
    await applyModule();
    const watched = await open(chrome, server, { hash: '#/data/Order' });
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    const imported = async () => (await server.data('{ orders(where: { total: { gt: 900 } }) { totalCount } }')).orders;
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    for (const count of [1, 2]) {
      const file = { name: `orders${count}.csv`, mimeType: 'text/csv', buffer: Buffer.from(`total\n90${count}\n`) };
      await dialog.locator('input[type=file]').setInputFiles(file);
      await dialog.getByRole('cell', { name: `90${count}` }).waitFor();
      await dialog.getByRole('button', { name: 'It is not a renamed copy' }).click();
      await dialog.getByRole('button', { name: 'Import', exact: true }).click();
      await dialog.getByText('An import fires no triggers').waitFor();
      await shot(page, 'import-triggers');
      assert.deepEqual(await imported(), { totalCount: count - 1 });
      await dialog.getByRole('button', { name: 'Import without triggers' }).click();
      await dialog.getByText('1 new record').waitFor();
    }
    await watched.clean();
    await watched.context.close();
  });

  test('a schema that a form changed keeps its functions and its module', async () => {
    await applyModule();
    const watched = await open(chrome, server, { hash: '#/schema/Order' });
    const { page } = watched;
    await page.getByText('Its changes trigger ordered.').waitFor();
    assert.equal(await page.locator('.map-card').count(), 1);
    await page.getByRole('button', { name: 'Add a field' }).click();
    await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('note');
    await page.keyboard.press('Enter');
    await page.getByRole('list', { name: 'Changes' }).getByText('Order.note').first().waitFor();
    await page.getByRole('button', { name: /^Apply/ }).click();
    await page.getByRole('alert').getByText('is live').waitFor();
    const { schema } = await server.admin('{ schema { sdl functions { text } } }');
    assert.equal(schema.sdl, SDL.replace('total: Int!\n', 'total: Int!\n  note: String\n'));
    assert.equal(schema.functions.text, MODULE);
    await watched.clean();
    await watched.context.close();
  });
});
