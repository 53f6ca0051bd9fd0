//! Time travel beyond the 15 minutes that every collection keeps. The server restarts under libfaketime, an hour later.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { untilWithin } from '../../../tools/harness/process.mjs';
import { browser, closePages } from './browser.mjs';
import { open, row, Server, shot, startDemo } from './stage.mjs';

const SCHEMA = `
type Customer @collection @history {
  id: ID!
  name: String! @unique
  orders: [Order!]! @relation(inverse: "customer", onDelete: CASCADE)
  spent: Int! @computed(expr: "sum(orders.total)")
}
type Order @collection { id: ID! total: Int! customer: Customer! @relation(inverse: "orders") }`;

/** The command `faketime` would not pass signals on to the server. */
const LIBRARY = execFileSync('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' }).trim();

const button = (page, name) => page.getByRole('button', { name, exact: true });

/** Deletes a customer, lets an hour pass, and opens Data at the moment before the delete. `list` has no history. */
async function travelBeforeDelete(server, by, { path, list }) {
  const { deleteCustomer } = await server.data(`mutation { deleteCustomer(by: ${by}) { commit { version } } }`);
  const before = String(deleteCustomer.commit.version - 1);
  await server.stop();
  server.environment = { LD_PRELOAD: LIBRARY, FAKETIME: '+1h', FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  await server.start();
  await untilWithin(120_000)('the default history has ended', async () => {
    const query = `query @asOf(version: "${before}") { ${list} { nodes { id } } }`;
    return (await (await server.send(path, { query })).json()).errors?.[0].extensions.code === 'INVALID_CURSOR';
  });

  const watched = await open(await browser(), server, { hash: '#/data/Customer', timezoneId: 'Asia/Tokyo' });
  await button(watched.page, 'Time travel').click();
  await watched.page.getByLabel('As of').fill(before);
  await watched.page.keyboard.press('Enter');
  return watched;
}

test('long: a collection with a history is read and restored without the relatives that have none', async t => {
  const server = await new Server(SCHEMA).start();
  t.after(() => closePages().then(() => server.remove()));
  await server.data(
    'mutation { createCustomer(data: { name: "Ada", orders: { create: [{ total: 5 }] } }) { __typename } }',
  );
  const { page } = await travelBeforeDelete(server, '{ name: "Ada" }', { path: '/graphql', list: 'orders' });

  await row(page, 'Ada').getByText('not kept').nth(1).waitFor();
  await page.getByText('orders, spent cannot be shown at this moment').waitFor();
  await row(page, 'Ada')
    .getByTitle(/^Open /)
    .click();
  await shot(page, 'past-unretained');
  await button(page, 'Restore…').click();
  await page.getByText('Any orders that were deleted with it stay lost').waitFor();
  await page.keyboard.press('Escape');

  await button(page, 'Order').click();
  const error = await page.getByRole('alert').filter({ hasText: 'Order is kept since' }).innerText();
  const since = Date.parse(`${/since (.{19})\./.exec(error)[1].replace(' ', 'T')}+09:00`);
  assert.ok(Math.abs(since - Date.now()) < 3_600_000, error);
  assert.doesNotMatch(error, /\d{16}|Z\)/);

  await button(page, 'Customer').click();
  await row(page, 'Ada')
    .getByTitle(/^Open /)
    .click();
  await button(page, 'Restore…').click();
  await page.getByRole('region', { name: 'Comparison' }).waitFor();
  await button(page, 'Restore').click();
  await page.getByText('Restored Ada.').waitFor();
  assert.deepEqual((await server.data('{ customers { nodes { name } } }')).customers.nodes, [{ name: 'Ada' }]);
});

test('long: the demo undoes a delete that cascaded, an hour later', async t => {
  const server = await startDemo();
  t.after(() => closePages().then(() => server.remove()));
  const review = '{ product: { connect: { sku: "ZZ-14" } }, stars: 5, title: "Thrives" }';
  const data = `{ name: "Ada", email: "ada@example.com", reviews: { create: [${review}] } }`;
  await server.data(`mutation { createCustomer(data: ${data}) { __typename } }`);
  const { page } = await travelBeforeDelete(server, '{ email: "ada@example.com" }', {
    path: '/db/todos/graphql',
    list: 'todos',
  });

  await page.getByLabel('As of').waitFor();
  await button(page, 'Later').and(page.locator('[aria-disabled="false"]')).click();
  await button(page, 'Undo this commit…').click();
  await page.getByText('One new commit writes the following.').waitFor();
  await button(page.getByRole('dialog'), 'Undo').click();
  await page.getByLabel('As of').waitFor({ state: 'detached' });
  const { customer } = await server.data(
    '{ customer(by: { email: "ada@example.com" }) { reviews { nodes { title } } } }',
  );
  assert.deepEqual(customer.reviews.nodes, [{ title: 'Thrives' }]);
});
