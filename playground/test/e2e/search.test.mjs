//! The search of the Data page by an index of words, in a real browser against the real server.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, shot } from './stage.mjs';

describe('search', () => {
  let server;
  before(async () => {
    server = await new Server('type Post @collection { id: ID! title: String! }').start();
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
    await watched.clean();
  });
});
