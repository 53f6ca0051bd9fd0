//! The Manual page in a real browser against the real server, below a path prefix.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { IS_LONG, open, SCHEMES, Server, shot, write } from './stage.mjs';

const PREFIX = '/books';

describe('manual', () => {
  let server;
  before(async () => {
    server = new Server('type Note @collection { id: ID! text: String }');
    server.options = ['--path-prefix', PREFIX];
    await server.start();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const isInSight = (page, id) =>
    page.waitForFunction(id => {
      const top = document.getElementById(id)?.getBoundingClientRect().top;
      return top > 0 && top < innerHeight;
    }, id);

  for (const scheme of SCHEMES) {
    test(`an error, the palette, a search and a link each lead to their section, ${scheme}`, async () => {
      const watched = await open(await browser(), server, { prefix: PREFIX, scheme });
      const { page } = watched;
      await write(page, 'Operation', '{ notes(first: 1, after: "no cursor") { nodes { id } } }');
      await page.keyboard.press('Control+Enter');
      await page.getByRole('link', { name: 'Read about this error' }).click();
      await isInSight(page, 'reference/errors#invalid-cursors');
      await watched.accessible('a page');

      await page.keyboard.press('Control+k');
      await page.getByRole('dialog').getByRole('combobox').fill('@autoIncrement');
      await page.getByRole('option', { name: '@autoIncrement Manual · Directives' }).click();
      await isInSight(page, 'reference/directives#autoincrement');

      await page.getByRole('searchbox', { name: 'Search the manual' }).fill('passkey');
      const hit = page.getByRole('article', { name: 'Search results' }).getByRole('link', { name: /^Passkeys/ });
      await hit.first().waitFor();
      await watched.accessible('hits');
      await page.goBack();
      await isInSight(page, 'reference/directives#autoincrement');

      await page.locator('article a[href="#/manual/reference/directives#unique"]').first().click();
      await isInSight(page, 'reference/directives#unique');
      await shot(page, `manual-${scheme}`);
      await watched.clean('status of 400');
    });
  }

  test('a phone lists the pages, fits the tables, and shows excerpts of tables without their bars', async () => {
    const watched = await open(await browser(), server, { prefix: PREFIX, hash: '#/manual', width: 390 });
    const { page } = watched;
    await page.getByRole('button', { name: 'Contents' }).click();
    await shot(page, 'manual-pages-390');
    await page.locator('nav a[href="#/manual/guide/playground"]').click();
    await isInSight(page, 'guide/playground');
    const table = page.locator('.manual-table').first();
    await table.scrollIntoViewIfNeeded();
    await shot(page, 'manual-table-390');
    assert.ok(await table.evaluate(box => box.scrollWidth <= box.clientWidth));

    await page.getByRole('searchbox', { name: 'Search the manual' }).fill('undrop databases cluster admins');
    await page.locator('.manual-hits').waitFor();
    assert.doesNotMatch(await page.locator('.manual-hits').innerText(), / \| /);
    await watched.clean();
    await watched.context.close();
  });

  test('a visitor whom the server refuses reads pages, whose headings are those of the command line', async () => {
    await server.createKey('owner', 'admin', PREFIX);
    const { pages } = await (await fetch(`${server.url}${PREFIX}/playground/manual.json`)).json();
    const watched = await open(await browser(), server, { prefix: PREFIX, hash: '#/manual' });
    const { page } = watched;
    const few = pages.filter(({ name }) => ['README', 'guide/access', 'clients/typescript'].includes(name));
    assert.equal(few.length, 3);

    for (const { name, title, sections } of IS_LONG ? pages : few) {
      await page.evaluate(to => location.assign(to), `#/manual/${name}`);
      await isInSight(page, name);
      const headings = await page.locator('article :is(h1, h2, h3, h4)').allTextContents();
      assert.deepEqual(headings, [title, ...sections.map(section => section.title)], name);
    }
    await watched.clean('status of 401');
  });
});
