//! The search of the Data page by an index of words, in a real browser against the real server.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, shot } from './stage.mjs';

describe('search', () => {
  let server;
  before(async () => {
    server = await new Server(
      'type Post @collection { id: ID! title: String! code: Int @unique slug: String @unique }',
    ).start();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('an index is offered, and then the search ranks records and marks their words as text', async () => {
    const create = title => server.data(`mutation { createPost(data: { title: "${title}" }) { post { id } } }`);
    for (const title of ['A <b>wave</b> at sea', 'Waves', 'Microwave']) await create(title);
    const hash = '#/data/Post?search=wav';
    const watched = await open(await browser(), server, { hash });
    const { page } = watched;
    await page.getByText('This search reads id, title, code and slug.').waitFor();
    await page.getByRole('button', { name: 'Add search index' }).click();
    await page.getByRole('button', { name: /^Apply/ }).click();
    await page.getByText('Version 2 is live.').first().waitFor();

    await page.goto(`${server.url}/${hash}`);
    const marks = page.locator('.records mark');
    await marks.first().waitFor();
    assert.deepEqual(await marks.allTextContents(), ['Waves', 'wave']);
    assert.equal(await page.locator('.records bdi').last().textContent(), 'A <b>wave</b> at sea');
    await create('Wavy hair');
    await marks.getByText('Wavy').waitFor();
    await shot(page, 'search');
    await watched.accessible('matches');

    await page.getByText('This search finds the words of title and slug, and a whole code, slug or id.').waitFor();
    await server.data('mutation { createPost(data: { title: "Keyed", code: 417 }) { post { id } } }');
    await create('Route 417');
    await page.getByLabel('Search the records').fill('417');
    await page.getByRole('gridcell', { name: 'Keyed' }).waitFor();
    assert.deepEqual(await page.locator('.grid tbody td:nth-child(2)').allTextContents(), ['Keyed', 'Route 417']);
    await watched.clean();
  });
});
