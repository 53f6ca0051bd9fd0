//! What the Data page says of a record that the rules begin to hide from its caller.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server } from './stage.mjs';

const SCHEMA = `
type Post @collection @history @access(to: [READ, UPDATE, HISTORY], role: "editor", where: { archived: { eq: false } }) {
  id: ID!
  title: String! @unique
  archived: Boolean! @default(value: false)
}`;

describe('hidden records', () => {
  let server;
  before(async () => {
    server = new Server(SCHEMA);
    server.options = ['--dev'];
    await server.start();
    await server.data('mutation { createPost(data: { title: "Fern" }) { __typename } }');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('a record that the rules hide is not said to be deleted', async () => {
    const watched = await open(await browser(), server, { hash: '#/data/Post' });
    const { page } = watched;
    await page.getByRole('button', { name: 'View as', exact: true }).click();
    await page.getByLabel('Roles, separated by commas').fill('editor');
    await page.getByRole('dialog').getByRole('button', { name: 'View', exact: true }).click();
    await page.getByText('Viewing as role').waitFor();
    await page.locator('.records tbody .lead button').last().click();
    await page.getByLabel('title String').fill('Moss');

    await server.data('mutation { updatePost(by: { title: "Fern" }, data: { archived: true }) { __typename } }');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Someone else deleted this record, or the rules now hide it.').waitFor();
    const missing = page.getByText('This record no longer exists, or the rules now hide it.');
    await missing.waitFor();

    await page.getByRole('tab', { name: 'Versions' }).click();
    await missing.waitFor();
    await page.getByText('Loading', { exact: true }).waitFor({ state: 'detached' });
    assert.equal(await page.getByText('has not changed').count(), 0);
    await watched.clean();
  });
});
