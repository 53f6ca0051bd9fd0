//! Fields that are computed from other records, in a real browser against the real server.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { buildClientSchema, buildSchema, findBreakingChanges, getIntrospectionQuery } from 'graphql';
import { browser, closePages } from './browser.mjs';
import { open, Server, SHOP, shot } from './stage.mjs';

const PARTS = `
  union Thing = Part | Category
  type Part @collection @history {
    id: ID! name: String! @unique grams: Int! parent: Part @relation(inverse: "parts") shelf: Category
    parts: [Part!]! @relation(inverse: "parent")
    weight: Int! @computed(expr: "sum(subtree.grams)")
    place: Thing @computed(expr: "coalesce(parent, shelf)")
    subtree: [Part!]! @computed(expr: "reach(parts, 0)")
  }`;

describe('derived fields', () => {
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test("graphql-js finds no breaking change from an earlier release's API of the shop", async () => {
    const earlier = buildSchema(readFileSync(new URL('../unit/shop.api.graphql', import.meta.url), 'utf8'));
    const current = buildClientSchema(await server.data(getIntrospectionQuery()));
    assert.deepEqual(findBreakingChanges(earlier, current), []);
  });

  test('the grid, the form and the map show them, and nothing writes them', async () => {
    await server.apply(SHOP + PARTS);
    const bike = '{ name: "bike", grams: 100, parts: { create: { name: "wheel", grams: 20 } } }';
    await server.data(`mutation { createPart(data: ${bike}) { __typename } }`);
    const watched = await open(await browser(), server, { hash: '#/data/Part' });
    const { page } = watched;
    const row = page.locator('.records tbody tr').filter({ has: page.getByText('100', { exact: true }) });
    const weight = row.locator('[aria-colindex="7"]');
    await weight.getByText('120').waitFor();
    await server.data('mutation { updatePart(by: { name: "wheel" }, data: { grams: 30 }) { __typename } }');
    await weight.getByText('130').waitFor();
    await weight.dblclick();
    await page.getByText('weight is computed from other records').waitFor();

    await row.locator('.lead button').last().click();
    const record = page.getByRole('region', { name: 'Record', exact: true });
    await record.getByText('130', { exact: true }).waitFor();
    await shot(page, 'derived');
    await watched.accessible('derived fields');
    await record.getByLabel(/^name/).fill('cycle');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.locator('.pending').waitFor({ state: 'hidden' });
    assert.equal((await server.data('{ part(by: { name: "cycle" }) { weight } }')).part.weight, 130);
    await page.getByRole('tab', { name: 'Relations' }).click();
    await record.locator('section', { hasText: '2 computed' }).getByText('wheel').waitFor();

    await page.goto(`${server.url}/#/schema`);
    const computed = page.locator('[data-collection="Part"] [data-role="computed"]');
    await computed.first().waitFor();
    await shot(page, 'derived-map');
    assert.equal(await computed.count(), 3);
    await watched.clean();
  });
});
