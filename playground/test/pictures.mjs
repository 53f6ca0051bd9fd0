//! Takes the pictures that the README and the manual show of the page, with the shop that `vivarium demo` serves.

import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { launch, open, shows, startDemo, write } from './e2e/stage.mjs';

const FOLDER = fileURLToPath(new URL('../../docs/pictures/', import.meta.url));
const SIZE = { width: 1440, height: 800 };

const SHELF = `query Shelf($price: Decimal!) {
  products(
    where: { price: { gte: $price } }
    orderBy: [{ price: DESC }]
    first: 6
  ) {
    nodes {
      title
      price
      stock
      categories { nodes { title } }
      reviews(first: 2, orderBy: [{ stars: DESC }]) {
        totalCount
        nodes { stars title customer { name } }
      }
    }
  }
}
`;

async function plan(chrome, server) {
  const { page, context } = await open(chrome, server, { ...SIZE, scheme: 'dark' });
  await page.getByRole('button', { name: 'End the tour' }).click();
  await write(page, 'Operation', SHELF);
  await write(page, 'Variables', '{ "price": "20" }');
  await page.getByRole('button', { name: /^Run/ }).click();
  await shows(page, 'Result', 'nodes');
  await page.getByRole('tab', { name: 'Plan' }).click();
  // The second run is that of a server which knows the operation.
  for (let run = 0; run < 2; run += 1) {
    const answer = page.waitForResponse(response => response.url().endsWith('/graphql'));
    await page.getByRole('button', { name: 'Run and measure' }).click();
    await answer;
  }
  await page.getByText('Measured', { exact: true }).waitFor();
  await page.mouse.move(0, 0);
  await page.screenshot({ path: `${FOLDER}playground-plan.png` });
  await context.close();
}

/** Commits of a working day in the shop. Returns the version that the picture shows. */
async function writeCustomers(server) {
  const { nodes } = (await server.data('{ customers { nodes { id } } }')).customers;
  const ids = nodes.map(one => `"${one.id}"`);
  const remove = at =>
    `deleteOrders(where: { customer: { id: { eq: ${ids[at]} } } }) { affectedCount } deleteCustomer(by: { id: ${ids[at]} })`;
  const update = (at, change) => `updateCustomer(by: { id: ${ids[at]} }, ${change})`;
  const reward = (...places) =>
    `updateCustomers(where: { id: { in: [${places.map(at => ids[at])}] } }, increment: { loyaltyPoints: 25 })`;
  const create = (...names) =>
    `createCustomers(data: [${names.map(name => `{ name: "${name}", email: "${name.split(' ')[0].toLowerCase()}@example.com" }`)}])`;
  const shown = update(3, 'data: { status: BLOCKED }, increment: { loyaltyPoints: 40 }');
  const versions = new Map();
  for (const field of [
    update(0, 'increment: { loyaltyPoints: 5 }'),
    create('Noor Haddad', 'Emil Sand', 'Yuki Mori'),
    reward(1, 2, 4, 6, 7, 9),
    update(5, 'push: { tags: ["newsletter"] }'),
    'deleteCustomer(by: { email: "emil@example.com" })',
    create('Ilse Brandt'),
    update(8, 'increment: { loyaltyPoints: 10 }'),
    shown,
    update(1, 'data: { email: "hello@example.net" }'),
    remove(6),
    reward(0, 4, 5, 10, 15),
    update(7, 'data: { country: "AT" }, push: { tags: ["moved"] }'),
    create('Pavel Novak', 'Rosa Vidal'),
    remove(13),
    update(11, 'data: { status: CLOSED }'),
  ]) {
    const data = await server.data(`mutation { ${field} { commit { version } } }`);
    versions.set(field, Object.values(data).at(-1).commit.version);
    // So that the times under the slider differ.
    await setTimeout(500);
  }
  return versions.get(shown);
}

async function time(chrome, server) {
  const version = await writeCustomers(server);
  const context = await chrome.newContext({ colorScheme: 'light', viewport: SIZE });
  // The columns that change come first.
  await context.addInitScript(() => {
    const order = ['name', 'status', 'loyaltyPoints', 'country', 'email', 'orders', 'tags'];
    const widths = { name: 130, status: 150, loyaltyPoints: 125, country: 96, email: 215, orders: 86, tags: 239 };
    localStorage.setItem('columns.Customer', JSON.stringify({ order, hidden: [], widths }));
  });
  const { page } = await open(chrome, server, { context, hash: '#/data/Customer' });
  await page.getByRole('button', { name: 'Time travel' }).click();
  await page.getByLabel('As of').fill(version);
  await page.keyboard.press('Enter');
  await page.getByText('status ACTIVE → BLOCKED').waitFor();
  await page.getByTitle('Deleted since').first().waitFor();
  await page.getByLabel('As of').blur();
  await page.mouse.move(0, 0);
  await page.screenshot({ path: `${FOLDER}playground-time.png` });
  await context.close();
}

/** The shop with a draft that has a change of each cost. */
async function map(chrome, server) {
  const { page, context } = await open(chrome, server, { ...SIZE, height: 900, hash: '#/schema?view=text' });
  const { sdl } = (await server.admin('{ schema { sdl } }')).schema;
  await write(
    page,
    'Schema',
    sdl
      .replace('  birthday: Date\n', '  birthday: Date\n  phone: String\n')
      .replace('  text: String\n', '')
      .replace('scale: 2)\n  placedAt', 'scale: 2) @index\n  placedAt'),
  );
  await page.getByRole('tab', { name: 'Map' }).click();
  await page.getByRole('option', { name: /^Review.*breaking/ }).waitFor();
  await page.getByRole('option', { name: /^Product, \d+ records/ }).click();
  await page.getByRole('heading', { name: 'Product' }).waitFor();
  await page.mouse.move(0, 0);
  await page.screenshot({ path: `${FOLDER}playground-map.png` });
  await context.close();
}

const server = await startDemo();
const chrome = await launch();
try {
  await map(chrome, server);
  await plan(chrome, server);
  await time(chrome, server);
} finally {
  await chrome.close();
  await server.remove();
}
