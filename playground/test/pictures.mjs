//! Takes the pictures that the README shows of the page, with the shop that `vivarium demo` serves.

import { fileURLToPath } from 'node:url';
import { launch, open, Server, shows, write } from './e2e/stage.mjs';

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
  await shows(page, 'Operation', 'nodes');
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

async function data(chrome, server) {
  const { page, context } = await open(chrome, server, { ...SIZE, scheme: 'light', hash: '#/data/Product' });
  await page
    .getByRole('row', { name: /ZZ plant/ })
    .getByRole('button')
    .first()
    .click();
  await page.getByLabel('price Decimal').fill('17.90');
  await page.getByText('1 pending change').waitFor();
  await page.getByRole('combobox', { name: 'categories' }).fill('gard');
  await page.getByRole('option', { name: 'Garden plants' }).waitFor();
  await page.screenshot({ path: `${FOLDER}playground-data.png` });
  await context.close();
}

const server = await new Server(undefined, 'demo').start();
const chrome = await launch();
try {
  await plan(chrome, server);
  await data(chrome, server);
} finally {
  await chrome.close();
  await server.remove();
}
